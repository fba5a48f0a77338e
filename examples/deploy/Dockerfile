# An image of `quorate serve`. In a clone: docker build --file examples/deploy/Dockerfile --tag quorate:local .
FROM node:22-slim AS package
WORKDIR /source
COPY . .
RUN npm ci && npm pack --pack-destination /tmp

FROM node:22-slim
WORKDIR /app
COPY --from=package /tmp/quorate-*.tgz ./
RUN npm install --omit=dev ./quorate-*.tgz
VOLUME /data
ENTRYPOINT ["node_modules/.bin/quorate", "serve"]

# An image of `quorate serve`. In a clone: docker build --file examples/deploy/Dockerfile --tag quorate:local .
FROM node:26-slim AS package
WORKDIR /source
COPY . .
RUN npm ci && npm pack --pack-destination /tmp

FROM node:26-slim
WORKDIR /app
COPY --from=package /tmp/quorate-*.tgz ./
# A new volume gets the owner of /data. 1000 is the user `node`, as a number so that Kubernetes can check runAsNonRoot.
RUN npm install --omit=dev ./quorate-*.tgz && install -d -o 1000 -g 1000 /data
USER 1000:1000
VOLUME /data
ENV QUORATE_DATA=/data
ENTRYPOINT ["node_modules/.bin/quorate", "serve"]

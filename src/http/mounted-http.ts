/**
 * `quorate/http`: the HTTP API and the dashboard under a path of the application's own HTTP server.
 *
 * That server is usually reachable from outside, so each request needs a secret.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { invalid } from '../core/base/errors.ts'
import { checkObject } from '../core/base/shape.ts'
import { checkFields } from '../core/model/options/options.ts'
import type { Store } from '../api/node/store.ts'
import { checkShared, PATH } from '../runtime/transport/address.ts'
import { claimRequests } from '../runtime/transport/shared-server.ts'
import { HttpRequests } from './http-requests.ts'
import { SECRET_LENGTH_MIN } from '../runtime/transport/key-id.ts'
import { inBackground } from '../runtime/async-context.ts'

export interface MountOptions {
  /** A node or a client, whose keyspaces are served. */
  readonly store: Store
  /** The server of `node:http` or `node:https`. Requests outside `path` still reach the application. */
  readonly server: Server
  /** The prefix of all paths. `/quorate` by default, which is also where a node on the same server accepts WebSockets. */
  readonly path?: string | undefined
  /**
   * The secret that requests have to send, as a bearer token or as the password of any user: at least 16 characters. Do not use
   * the `secret` of the cluster, since this one is sent with each request. `undefined` is refused.
   */
  readonly secret: string | undefined
}

export interface MountedHttp {
  /** Ends event streams and releases the path. Call it before closing the store. */
  close(): void
}

/**
 * Serves the HTTP API and the page of `quorate serve --http` below a path of the application's server.
 *
 * Throws `QUORATE_INVALID_OPTION` for invalid options, and for a path that is taken.
 */
export function mountHttp(options: MountOptions): MountedHttp {
  checkObject(options, 'the argument with the options')
  checkFields(options, ['store', 'server', 'path', 'secret'], 'mountHttp')
  const { store, server, path = PATH, secret } = options
  if (typeof store?.health !== 'function') throw invalid('store is missing: give a node or a client')
  if (server === undefined) throw invalid('server is missing: give the server of node:http or node:https')
  checkShared({ server, path })
  if (typeof secret !== 'string' || secret.length < SECRET_LENGTH_MIN) {
    throw invalid(`secret is too short, or missing: give at least ${SECRET_LENGTH_MIN} random characters`)
  }
  const requests = inBackground(() => new HttpRequests({ store, path, secret, hostNames: [] }))
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    const rest = (request.url ?? '').slice(path.length)
    // Relative URLs in the page need the trailing slash.
    if (!rest.startsWith('/')) {
      response.writeHead(308, { location: `${path}/${rest}` }).end()
      return
    }
    request.url = rest
    void requests.serve(request, response)
  }
  try {
    const release = claimRequests({ server, path }, serve)
    return {
      close: () => {
        release()
        requests.close()
      },
    }
  } catch (error) {
    requests.close()
    throw error
  }
}

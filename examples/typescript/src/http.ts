/** Checks the input of requests, and turns errors into statuses. */
import { isUtf8 } from 'node:buffer';
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { SierraError, Unknown } from 'sierradb';
import { z } from 'zod';
import { Refusal } from './decisions.js';

export const uuid = z.guid().toLowerCase();

// PostgreSQL refuses NUL, so one such event would stop the read model.
export const text = z.string().regex(/^[^\0\p{Surrogate}]{1,200}$/u, 'must have 1 to 200 characters, without NUL or a lone surrogate');

export function createApp(): FastifyInstance {
  const notFound = (reply: FastifyReply) => void reply.code(404).send({ error: 'there is no such path' });
  const app = Fastify({ bodyLimit: 16 * 1024, requestTimeout: 30_000, frameworkErrors: (_error, _request, reply) => notFound(reply) });
  // A repeat of a request is recognized by its bytes, so the routes get those.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_, body: Buffer, done) => done(isUtf8(body) ? null : new Refusal(400, 'the body must be UTF-8'), body));
  app.setNotFoundHandler((_, reply) => notFound(reply));
  app.setErrorHandler((error: Error, _, reply) => {
    const { status, message } = refusalOf(error);
    if (status >= 500) console.error(status === 500 ? error : String(error));
    return reply.code(status).send({ error: message });
  });
  return app;
}

// A later try of the same request may succeed, perhaps at an instance of a newer release.
const passing = /^(BEHIND|BUSY|DBOPFAILED|DISKFULL|LOADING|MATCHED|NOTLEADER|READONLY|TIMEOUT|UNAVAILABLE|UNREADABLE|WRONGVER)$/;
// SierraDB or PostgreSQL is out of reach.
const outage = /^(E(CONN|TIMEDOUT|PIPE|HOST|NET|NOTFOUND)\w*|57P0.)$/;

function refusalOf(error: Error & { code?: string; statusCode?: number }): Refusal {
  if (error instanceof Refusal) return error;
  if (error.statusCode && error.statusCode < 500) return new Refusal(error.statusCode, error.message); // of Fastify
  if (error instanceof SierraError && error.code === 'IDCONFLICT') return new Refusal(422, 'the Idempotency-Key belongs to another request');
  const { code = '' } = error;
  if (error instanceof Unknown || passing.test(code) || outage.test(code)) return new Refusal(503, 'the service is unavailable: repeat the request');
  return new Refusal(500, 'the service has failed');
}

export const bytesOf = (request: FastifyRequest): Buffer => (Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0));

export function bodyOf<T>(request: FastifyRequest, schema: z.ZodType<T>): T {
  try {
    return schema.parse(JSON.parse(bytesOf(request).toString()));
  } catch (error) {
    throw new Refusal(400, error instanceof z.ZodError ? z.prettifyError(error) : 'the body must be JSON');
  }
}

/** The standard puts the key in quotes, and many callers leave them out. */
export function keyOf(request: FastifyRequest): string {
  const { data: key } = uuid.safeParse(String(request.headers['idempotency-key']).replace(/^"(.*)"$/, '$1'));
  if (!key) throw new Refusal(400, 'the header Idempotency-Key must be a UUID');
  return key;
}

export function idIn(request: FastifyRequest, parameter: string): string {
  const { data: id } = uuid.safeParse((request.params as Record<string, string>)[parameter]);
  if (!id) throw new Refusal(404, 'an id in the path is no UUID');
  return id;
}

/** The ETags of If-Match. It accepts weak ones, because a proxy that compresses makes them weak. */
export function etagsOf(request: FastifyRequest): string[] {
  const etags = request.headers['if-match'];
  if (etags === undefined) throw new Refusal(428, 'the header If-Match must have the ETag of the course');
  return etags.split(',').map((etag) => etag.trim().replace(/^W\//, ''));
}

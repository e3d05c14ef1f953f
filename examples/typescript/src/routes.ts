import { createHmac } from 'node:crypto';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { WrongVersion, type SierraDB } from 'sierradb';
import { z } from 'zod';
import type { Catalog } from './catalog.js';
import { courses, noCourse, open, pay, Refusal, register, registered, reserve, resize } from './decisions.js';
import { CustomerLeft, customersKey, prefixes } from './events.js';
import { bodyOf, bytesOf, etagsOf, idIn, keyOf, text, uuid } from './http.js';

const seats = z.int().min(1).max(10_000);
const bodies = {
  offer: z.object({ title: text, seats, cents: z.int().min(0).max(100_000_000) }),
  size: z.object({ seats }),
  booking: z.object({ customer: uuid }),
  contact: z.object({ name: text, email: text.includes('@') }),
};

const noCustomer = () => new Refusal(404, 'there is no such customer');
const stale = () => new Refusal(412, 'the course has changed: get it again');

/** Drops the error of an event that must be the first of its stream: an earlier request has stored it. */
function unlessStored(error: unknown): void {
  if (!(error instanceof WrongVersion)) throw error;
}

export function addRoutes(app: FastifyInstance, db: SierraDB, catalog: Catalog, secret: string): void {
  // Authorization belongs here: add an onRequest hook that checks the caller.

  // The hash has a key, so that nobody can test a guess against what stays of a forgotten customer.
  const hash = (...parts: (string | Buffer)[]) => parts.reduce((mac, part) => mac.update(part), createHmac('sha256', secret)).digest('hex');
  const contentOf = (request: FastifyRequest) => hash(request.url.split('?')[0]!, '\n', bytesOf(request));
  // The result stores the events of a request one time, however often it comes, and refuses its key for another request.
  const once = (request: FastifyRequest) => db.once(keyOf(request)).withContent(contentOf(request));

  app.post('/courses', async (request, reply) => {
    const [id, offer] = [keyOf(request), bodyOf(request, bodies.offer)];
    const stream = prefixes.course + id;
    await once(request).decideStream(stream, (course) => open(course, stream, offer), { aggregate: courses });
    return reply.code(201).send({ id });
  });

  app.get('/courses', () => catalog.courses());

  app.get('/courses/:id', async (request, reply) => {
    const id = idIn(request, 'id');
    const { state: { title, seats, cents, taken }, version } = await db.load(prefixes.course + id, courses);
    if (version === undefined) throw noCourse();
    return reply.header('ETag', `"${version}"`).send({ id, title, seats, cents, taken: taken.length });
  });

  app.patch('/courses/:id', async (request, reply) => {
    const [id, { seats }, etags] = [idIn(request, 'id'), bodyOf(request, bodies.size), etagsOf(request)];
    const { version } = await db.load(prefixes.course + id, courses);
    if (version === undefined) throw noCourse();
    if (!etags.includes(`"${version}"`) && !etags.includes('*')) throw stale();
    const aggregate = etags.includes('*') ? courses : courses.at(version);
    try {
      await db.decideStream(prefixes.course + id, (course) => resize(course, seats), { aggregate });
    } catch (error) {
      throw error instanceof WrongVersion ? stale() : error;
    }
    return reply.code(204).send();
  });

  app.post('/courses/:id/reservations', async (request, reply) => {
    const [id, reservation, { customer }] = [idIn(request, 'id'), keyOf(request), bodyOf(request, bodies.booking)];
    const booking = { reservation, customer, at: new Date() };
    // The decision refuses an unknown customer, because there a repeat of a stored request still succeeds.
    const { state: isRegistered } = await db.load(prefixes.customer + customer, registered);
    await once(request).decideStream(prefixes.course + id, (course) => reserve(course, booking, isRegistered), { aggregate: courses });
    return reply.code(201).send({ id: reservation });
  });

  app.post('/courses/:id/reservations/:reservation/payment', async (request, reply) => {
    const [id, reservation] = [idIn(request, 'id'), idIn(request, 'reservation')];
    await once(request).decideStream(prefixes.course + id, (course) => pay(course, reservation), { aggregate: courses });
    return reply.code(204).send();
  });

  app.post('/customers', async (request, reply) => {
    const [id, contact] = [keyOf(request), bodyOf(request, bodies.contact)];
    // The lower case of other letters differs between programming languages.
    const tag = `email:${hash(contact.email.trim().replace(/[A-Z]/g, (letter) => letter.toLowerCase()))}`;
    const sameAddress = { prefixes: [customersKey], items: [{ tags: [tag] }] };
    await once(request).decide(customersKey, sameAddress, (found) => register(found, prefixes.customer + id, contact, tag)).catch(unlessStored);
    return reply.code(201).send({ id });
  });

  app.get('/customers/:id', async (request) => {
    const customer = await catalog.customer(idIn(request, 'id'));
    if (!customer) throw noCustomer();
    return customer;
  });

  app.delete('/customers/:id', async (request, reply) => {
    const id = idIn(request, 'id');
    if ((await db.version(prefixes.customer + id)) === undefined) throw noCustomer();
    await db.commit([CustomerLeft.new(prefixes.departure + id, {}, { expected: 'empty' })]).catch(unlessStored);
    return reply.code(202).send();
  });
}

import { eventType } from 'sierradb';
import { z } from 'zod';

// A stream is a prefix and an id. All customers share a key in braces, because one rule concerns all their addresses.
export const customersKey = '{customers}';
export const prefixes = { course: 'course-', customer: `${customersKey}customer-`, departure: 'departure-' };
export const idOf = (stream: string): string => stream.slice(stream.indexOf('-') + 1);

const time = z.codec(z.iso.datetime({ offset: true }), z.date(), {
  decode: (text) => new Date(text),
  encode: (date) => date.toISOString(),
});

const offer = z.object({ title: z.string(), seats: z.int(), cents: z.int() });
const seat = z.object({ reservation: z.guid() });
const booking = seat.extend({ customer: z.guid(), at: time });
const contact = z.object({ name: z.string(), email: z.string() });

export type Offer = z.output<typeof offer>;
export type Booking = z.output<typeof booking>;
export type Contact = z.output<typeof contact>;

export const CourseOpened = eventType('CourseOpened', offer, {
  schema: 2,
  upcasters: {
    1: (old: { title: string; seats: number; euros: number }) => ({ title: old.title, seats: old.seats, cents: old.euros * 100 }),
  },
});
export const CourseResized = eventType('CourseResized', z.object({ seats: z.int() }));
export const SeatReserved = eventType('SeatReserved', booking);
export const SeatPaid = eventType('SeatPaid', seat);
export const SeatReleased = eventType('SeatReleased', seat);

// A contact is personal data, so only the stream of its customer has it.
export const CustomerRegistered = eventType('CustomerRegistered', contact);
export const CustomerLeft = eventType('CustomerLeft', z.object({}));
export const CustomerErased = eventType('CustomerErased', z.object({ position: z.string() }));

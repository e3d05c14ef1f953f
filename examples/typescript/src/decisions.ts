/** A decision turns a state into new events, or throws a refusal. It has no side effects, because it is repeated after a conflict. */
import { Aggregate, evolver, Forgotten, on, type Event, type New } from 'sierradb';
import { CourseOpened, CourseResized, CustomerRegistered, SeatPaid, SeatReleased, SeatReserved } from './events.js';
import type { Booking, Contact, Offer } from './events.js';

export class Refusal extends Error {
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

export const noCourse = (): Refusal => new Refusal(404, 'there is no such course');

type Seat = { reservation: string; customer: string; isPaid: boolean };

/** `stream` is empty until the course is opened. */
export type Course = Offer & { stream: string; taken: Seat[] };

export const courses = new Aggregate<Course>({
  initial: { stream: '', title: '', seats: 0, cents: 0, taken: [] },
  evolve: evolver<Course>(
    on(CourseOpened, (course, e) => ({ ...course, ...e.data, stream: e.stream })),
    on(CourseResized, (course, e) => ({ ...course, seats: e.data.seats })),
    on(SeatReserved, (course, { data: { reservation, customer } }) => {
      course.taken.push({ reservation, customer, isPaid: false }); // each load has a state of its own
      return course;
    }),
    on(SeatPaid, (course, e) => {
      seatOf(course, e.data.reservation)!.isPaid = true;
      return course;
    }),
    on(SeatReleased, (course, e) => ({ ...course, taken: course.taken.filter((seat) => seat.reservation !== e.data.reservation) })),
  ),
});

/** Whether a customer exists. Of a forgotten one, only the notice is left. */
export const registered = new Aggregate<boolean>({
  initial: false,
  evolve: evolver<boolean>(on(CustomerRegistered, () => true), on(Forgotten, () => false)),
  allowDeleted: true,
});

const seatOf = (course: Course, reservation: string): Seat | undefined => course.taken.find((seat) => seat.reservation === reservation);

export function open(course: Course, stream: string, offer: Offer): New[] {
  return course.stream ? [] : [CourseOpened.new(stream, offer)];
}

export function resize(course: Course, seats: number): New[] {
  if (seats < course.taken.length) throw new Refusal(409, 'more seats are taken');
  return [CourseResized.new(course.stream, { seats })];
}

export function reserve(course: Course, booking: Booking, isRegistered: boolean): New[] {
  if (!course.stream) throw noCourse();
  if (!isRegistered) throw new Refusal(422, 'the customer is not registered');
  if (course.taken.some((seat) => seat.customer === booking.customer)) throw new Refusal(409, 'the customer already has a seat');
  if (course.taken.length >= course.seats) throw new Refusal(409, 'the course is full');
  return [SeatReserved.new(course.stream, booking)];
}

export function pay(course: Course, reservation: string): New[] {
  if (!course.stream) throw noCourse();
  const seat = seatOf(course, reservation);
  if (!seat) throw new Refusal(409, 'the reservation is unknown or released');
  return seat.isPaid ? [] : [SeatPaid.new(course.stream, { reservation })];
}

export function release(course: Course, reservation: string): New[] {
  return seatOf(course, reservation)?.isPaid === false ? [SeatReleased.new(course.stream, { reservation })] : [];
}

/** `sameAddress` are the events that have the tag of the address. */
export function register(sameAddress: Event[], stream: string, contact: Contact, tag: string): New[] {
  if (sameAddress.length > 0) throw new Refusal(409, 'the address is taken');
  // A late repeat of the request must not bring a forgotten customer back.
  return [CustomerRegistered.new(stream, contact, { tags: [tag], expected: 'empty' })];
}

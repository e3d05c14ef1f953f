import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { New } from 'sierradb';
import { given } from 'sierradb/testing';
import { courses, open, pay, register, release, reserve, resize } from '../src/decisions.js';
import { CourseOpened, CourseResized, SeatPaid, SeatReleased, SeatReserved } from '../src/events.js';

const stream = 'course-1';
const offer = { title: 'Knots', seats: 1, cents: 1500 };
const booking = () => ({ reservation: randomUUID(), customer: randomUUID(), at: new Date() });
const [ada, bob] = [booking(), booking()];
const seat = { reservation: ada.reservation };
const [opened, reserved] = [CourseOpened.new(stream, offer), SeatReserved.new(stream, ada)];
const [paid, released] = [SeatPaid.new(stream, seat), SeatReleased.new(stream, seat)];

const after = (...events: New[]) => given(...events).reduce(courses.evolve, courses.initial());

test('a course is opened once', () => {
  assert.deepEqual(open(after(), stream, offer), [opened]);
  assert.deepEqual(open(after(opened), stream, offer), []);
});

test('a price of schema 1 is in euros', () => {
  assert.equal(after({ stream, name: 'CourseOpened', data: { title: 'Knots', seats: 1, euros: 15 } }).cents, 1500);
});

test('a seat goes to one registered customer', () => {
  assert.deepEqual(reserve(after(opened), ada, true), [reserved]);
  assert.throws(() => reserve(after(), ada, true), /no such course/);
  assert.throws(() => reserve(after(opened), ada, false), /not registered/);
  assert.throws(() => reserve(after(opened, reserved), bob, true), /is full/);
  assert.throws(() => reserve(after(opened, reserved), { ...bob, customer: ada.customer }, true), /already has a seat/);
  assert.deepEqual(reserve(after(opened, reserved, released), bob, true), [SeatReserved.new(stream, bob)]);
});

test('a seat is either paid or released', () => {
  assert.deepEqual(pay(after(opened, reserved), ada.reservation), [paid]);
  assert.deepEqual(release(after(opened, reserved), ada.reservation), [released]);
  assert.deepEqual(pay(after(opened, reserved, paid), ada.reservation), []);
  assert.deepEqual(release(after(opened, reserved, paid), ada.reservation), []);
  assert.throws(() => pay(after(opened, reserved, released), ada.reservation), /released/);
});

test('a course keeps the seats that are taken', () => {
  const full = after(opened, CourseResized.new(stream, { seats: 2 }), reserved, SeatReserved.new(stream, bob));
  assert.throws(() => resize(full, 1), /more seats are taken/);
  assert.deepEqual(resize(full, 3), [CourseResized.new(stream, { seats: 3 })]);
});

test('an address is registered once', () => {
  const contact = { name: 'Ada', email: 'ada@example.com' };
  const first = given(...register([], 'customer-1', contact, 'email:1'));
  assert.deepEqual(first.map((e) => e.tags), [['email:1']]);
  assert.throws(() => register(first, 'customer-2', contact, 'email:1'), /is taken/);
});

"""The read model. The runner gives it each event once, in the transaction that moves its checkpoint."""

from sqlalchemy import Engine, Text, create_engine, delete, event, inspect, text
from sqlalchemy.orm import DeclarativeBase, Mapped, MappedAsDataclass, Session, mapped_column

from sierradb import CHECKPOINT_TABLE_SQL, Event, Forgotten, Typed, ignore, on, projection

from .events import (
    COURSE,
    CUSTOMERS,
    Booking,
    Contact,
    CourseOpened,
    CourseResized,
    CustomerRegistered,
    Offer,
    Seat,
    SeatPaid,
    SeatReleased,
    SeatReserved,
    Size,
)


class Base(MappedAsDataclass, DeclarativeBase):
    pass


class CourseRow(Base):
    __tablename__ = "courses"
    id: Mapped[str] = mapped_column(Text, primary_key=True)
    title: Mapped[str] = mapped_column(Text)
    seats: Mapped[int]
    cents: Mapped[int]
    taken: Mapped[int]


class CustomerRow(Base):
    __tablename__ = "customers"
    id: Mapped[str] = mapped_column(Text, primary_key=True)
    name: Mapped[str] = mapped_column(Text)
    email: Mapped[str] = mapped_column(Text)


def id_of(e: Event) -> str:
    return e.stream.partition("-")[2]


def add_course(session: Session, e: Typed[Offer]) -> None:
    session.add(CourseRow(id_of(e), e.data.title, e.data.seats, e.data.cents, taken=0))


def resize(session: Session, e: Typed[Size]) -> None:
    session.get_one(CourseRow, id_of(e)).seats = e.data.seats


def take_seat(session: Session, e: Typed[Booking]) -> None:
    session.get_one(CourseRow, id_of(e)).taken += 1


def free_seat(session: Session, e: Typed[Seat]) -> None:
    session.get_one(CourseRow, id_of(e)).taken -= 1


def add_customer(session: Session, e: Typed[Contact]) -> None:
    session.add(CustomerRow(id_of(e), e.data.name, e.data.email))


def remove_customer(session: Session, e: Typed[None]) -> None:
    session.execute(delete(CustomerRow).where(CustomerRow.id == id_of(e)))


catalog = projection(
    [COURSE, CUSTOMERS],
    on(CourseOpened, add_course),
    on(CourseResized, resize),
    on(SeatReserved, take_seat),
    on(SeatReleased, free_seat),
    on(CustomerRegistered, add_customer),
    on(Forgotten, remove_customer),
    ignore(SeatPaid),
)


def open_engine(url: str, size: int) -> Engine:
    # An error must not copy personal data into a log.
    engine = create_engine(url, pool_size=size, max_overflow=0, pool_pre_ping=True, hide_parameters=True)
    if engine.name == "sqlite":  # the row of a forgotten customer must not stay in a free page
        event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA secure_delete = ON"))
    return engine


def create_tables(engine: Engine) -> None:
    """It stands in for a migration. Checkpoints that are lost later must not come back empty beside full tables."""
    with engine.begin() as connection:
        if engine.name == "postgresql":  # several instances may start at once
            connection.execute(text("SELECT pg_advisory_xact_lock(1)"))
        if not inspect(connection).has_table(CourseRow.__tablename__):
            connection.execute(text(CHECKPOINT_TABLE_SQL))
        Base.metadata.create_all(connection)

"""A session of SQLAlchemy keeps changes in memory, which must not hide them from the handler of the next event."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from sierradb import EventType, Forgotten, New, SierraDB, on, projection

sqlalchemy = pytest.importorskip("sqlalchemy")
orm = pytest.importorskip("sqlalchemy.orm")


class Total(orm.declarative_base()):
    __tablename__ = "totals"
    stream = sqlalchemy.Column(sqlalchemy.Text, primary_key=True)
    cents = sqlalchemy.Column(sqlalchemy.Integer)


@dataclass
class Payment:
    cents: int


Paid = EventType("Paid", Payment)


def add(session: Any, e: Any) -> None:
    total = session.get(Total, e.stream) or Total(stream=e.stream, cents=0)
    total.cents += e.data.cents
    session.add(total)


def remove(session: Any, e: Any) -> None:
    if total := session.get(Total, e.stream):
        session.delete(total)


@pytest.mark.parametrize("autoflush", [False, True])
def test_a_handler_sees_the_earlier_events_of_its_batch(db: SierraDB, database: Path, autoflush: bool) -> None:
    stream = str(uuid4())
    db.commit([Paid.new(stream, Payment(1)), New(stream, "Forgotten")])
    engine = sqlalchemy.create_engine(f"sqlite:///{database}", poolclass=sqlalchemy.NullPool)
    Total.metadata.create_all(engine)
    sessions = orm.sessionmaker(engine, autoflush=autoflush)
    model = db.read_model("m", sessions, **projection([stream], on(Paid, add), on(Forgotten, remove)))

    def totals() -> list[int]:
        model.catch_up()
        with sessions() as session:
            return list(session.scalars(sqlalchemy.select(Total.cents)))

    assert totals() == []
    db.commit([Paid.new(stream, Payment(2)), New(stream, "Forgotten"), Paid.new(stream, Payment(4))])
    assert totals() == [4]

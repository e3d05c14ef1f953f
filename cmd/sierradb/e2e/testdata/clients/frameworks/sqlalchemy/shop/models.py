import os

from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

from sierradb import SierraDB

db = SierraDB(os.environ["EVENTS"])
engine = create_engine("postgresql+psycopg://")
Session = sessionmaker(engine)


class Base(DeclarativeBase):
    pass


class Total(Base):
    __tablename__ = "totals"
    stream: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int]


class Request(Base):
    __tablename__ = "requests"
    id: Mapped[int] = mapped_column(primary_key=True)
    if "NEXT_RELEASE" in os.environ:
        note: Mapped[str | None]

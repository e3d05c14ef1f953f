import os

from django.db import models

from sierradb import SierraDB

db = SierraDB(os.environ["EVENTS"])


class Total(models.Model):
    stream = models.TextField(primary_key=True)
    cents = models.IntegerField(default=0)

    class Meta:
        db_table = "totals"


class Request(models.Model):
    if "NEXT_RELEASE" in os.environ:
        note = models.TextField(null=True)

    class Meta:
        db_table = "requests"

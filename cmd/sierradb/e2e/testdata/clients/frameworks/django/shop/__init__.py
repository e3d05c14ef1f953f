import os

import django
from django.conf import settings

database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "ATOMIC_REQUESTS": True}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["shop"], ROOT_URLCONF="shop.web", DEBUG=True)
django.setup()

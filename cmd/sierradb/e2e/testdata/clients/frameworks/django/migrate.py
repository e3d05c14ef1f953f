import shop
from django.core.management import call_command

call_command("makemigrations", shop.__name__)
call_command("migrate")

import shutil
from pathlib import Path

from alembic import command
from alembic.config import Config

config = Config()
config.set_main_option("script_location", "migrations")
Path("migrations/versions").mkdir(exist_ok=True)
shutil.copy(Path(config.get_template_directory(), "generic", "script.py.mako"), "migrations")
command.revision(config, autogenerate=True)
command.upgrade(config, "head")

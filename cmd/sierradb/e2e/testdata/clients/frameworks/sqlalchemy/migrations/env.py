import shop.sales
from alembic import context

with shop.models.engine.begin() as connection:
    context.configure(connection=connection, target_metadata=shop.models.Base.metadata)
    context.run_migrations()

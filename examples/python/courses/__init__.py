"""A web service that sells the seats of courses."""

"""The sink and the source for MongoDB against the real server."""

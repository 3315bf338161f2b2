"""The lanes that keep the manual true: its links, its tutorial, its examples and its picture."""

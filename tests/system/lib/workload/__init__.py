"""Clients that go on through faults, their history, and the checker of it. See README.md."""

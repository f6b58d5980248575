"""The recipe of docs/events.md, which writes client events to PostgreSQL."""

import os
import re
import unittest

from lib.broker import ROOT
from lib.connectors import manual_example
from lib.postgres_cases import PostgresCase
from lib.wait import wait_until


class Recipe(PostgresCase):
    options = {"events.clients": True}

    def test_the_table_has_each_change_and_the_query_says_who_is_online(self) -> None:
        with open(os.path.join(ROOT, "docs", "events.md"), encoding="utf-8") as page:
            create, query = re.findall(r"^```sql\n(.*?)^```", page.read(), re.S | re.M)
        self.db.sql(create)
        self.put(manual_example("events.md").replace("pg.dsn", self.file("pg.dsn", self.db.dsn())))
        self.await_state("presence")
        self.client("gone").abort()
        self.client("pump/7")

        def rows() -> list[tuple[str, str, str | None]]:
            return [(row["client_id"], row["event"], row["reason"]) for row in self.db.rows(
                "SELECT * FROM presence WHERE client_id <> 'publisher' "
                "ORDER BY client_id, sequence")]
        expected = [("gone", "connected", None), ("gone", "disconnected", "connection_lost"),
                    ("pump/7", "connected", None)]
        wait_until(lambda: rows() == expected, lambda: f"{rows()}: {self.show('presence')}")
        online = {row["client_id"] for row in self.db.rows(query.strip().rstrip(";"))}
        self.assertEqual(online - {"publisher"}, {"pump/7"})


if __name__ == "__main__":
    unittest.main()

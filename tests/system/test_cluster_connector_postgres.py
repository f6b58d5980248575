"""The PostgreSQL connector on three nodes: each message is one row, whatever happens to them."""

from lib.connectors import ConnectorCase, Faults
from lib.postgres import Postgres


class Database(Postgres):
    def payloads(self):
        return [row["payload"] for row in self.rows("SELECT payload FROM load ORDER BY arrival")]


class ExactlyOnce(Faults, ConnectorCase):
    exactly_once = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.far_side = Database()
        cls.addClassCleanup(cls.far_side.close)

    def setUp(self):
        super().setUp()
        if not self.far_side.process:
            self.far_side.start()
        self.far_side.sql("DROP TABLE IF EXISTS load;"
                          "CREATE TABLE load (arrival bigserial, payload text);"
                          "ALTER TABLE load OWNER TO quorate")

    def definition(self):
        return {"from": ["load/#"], "queue": {"bytes": "64MiB"},
                "postgres": {"dsn_file": self.file("pg.dsn", self.far_side.dsn()),
                             "table": "load", "columns": {"payload": "${payload}"}}}

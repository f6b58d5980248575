"""docs/connectors/opcua-postgresql.md runs as written, apart from the two addresses."""

import os
import re
import shlex
import subprocess
import unittest
from pathlib import Path

from lib.connectors import manual_example
from lib.manual import Result, check, commands, example
from lib.opcua_case import OpcuaCase
from lib.postgres import Postgres
from lib.wait import wait_until

PAGE = "connectors/opcua-postgresql.md"
PLANT = {"Force": ("Double", 12.5), "Oven.Heat": ("Float", 180.5), "Door": ("Boolean", True)}


class Manual(OpcuaCase):
    def follow(self, command: str) -> None:
        ctl = f'quoratectl() {{ {shlex.join(self.nodes[0].ctl_command())} "$@"; }}\n'
        done = subprocess.run(["bash", "-c", ctl + command], cwd=self.nodes[0].home, text=True,
                              capture_output=True, check=False)
        check(command, Result(done.returncode, done.stdout, done.stderr))

    def test_readings_become_rows(self) -> None:
        database, home = Postgres(), Path(self.nodes[0].home)
        self.addCleanup(database.close)
        database.sql(example(f"docs/{PAGE}", "CREATE TABLE"))
        query = example(f"docs/{PAGE}", "SELECT")
        (home / "pg.dsn").write_text(database.dsn() + "\n", encoding="utf-8")
        (home / "press.password").write_text("s3cret\n", encoding="utf-8")
        (home / "plant.yaml").write_text(
            manual_example(PAGE).replace("opc.tcp://press.example.com:4840", self.server.url),
            encoding="utf-8")
        options = {"certificate": self.server.certificate(os.path.join(self.folder, "press")),
                   "policies": ["Basic256Sha256_SignAndEncrypt"], "users": {"quorate": "s3cret"},
                   "trusts": str(home / "quorate.crt")}
        self.server.start(PLANT, **options)
        for command in commands(f"docs/{PAGE}"):
            self.follow(command)

        def await_rows(*expected: str) -> None:
            def rows() -> list[str]:
                """Without their times."""
                found = database.sql(query).split("\n")
                return [re.sub(r"\|[^|]*", "", row, count=1) for row in found]
            wait_until(lambda: rows() == [*expected], lambda: f"{rows()} {self.show('archive')}")
        await_rows("door|1|good|t", "force|12.5|good|t", "heat|180.5|good|t")
        self.server.set("Force", 14, time="2026-03-02T08:15:00.120Z")
        await_rows("door|1|good|t", "force|14|good|f", "heat|180.5|good|t")
        self.assertEqual(database.sql("SELECT time FROM readings WHERE value = 14"),
                         "2026-03-02 08:15:00.12+00")
        self.server.stop()
        # Not the latest rows: another error gives another row, with `gap`.
        first_bad = ("SELECT point, value FROM readings WHERE quality = 'bad' AND gap IS NOT TRUE "
                     "ORDER BY point")
        wait_until(lambda: database.sql(first_bad).split() == ["door|", "force|", "heat|"],
                   lambda: database.sql("TABLE readings"))
        self.assertEqual(self.metric("dead_lettered_total", "archive"), 0)


if __name__ == "__main__":
    unittest.main()

"""A mosquitto of the machine, with options of the test's."""

import os
import shutil
import subprocess

from lib import transport
from lib.broker import MOSQUITTO
from lib.client import Client
from lib.ports import free_port
from lib.wait import wait_until


class Mosquitto:
    """Runs until `stop`; `options` are lines of mosquitto.conf."""

    def __init__(self, folder, options):
        self.port, self.path = free_port(), os.path.join(folder, "mosquitto.conf")
        with open(self.path, "w", encoding="utf-8") as out:
            out.write(f"user root\nlistener {self.port} 127.0.0.1\nallow_anonymous true\n{options}")
        self.start()

    def start(self):
        self.process = subprocess.Popen([shutil.which(MOSQUITTO), "-c", self.path],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_until(self.listens, "mosquitto listens")

    def listens(self):
        try:
            transport.open_tcp("127.0.0.1", self.port).close()
            return True
        except OSError:
            return False

    def client(self, version=5):
        return Client(transport.open_tcp("127.0.0.1", self.port), version)

    def shut_down(self):
        """It saves its data first, if it has `persistence true`."""
        self.process.terminate()
        self.process.wait()

    def stop(self):
        self.process.kill()
        self.process.wait()

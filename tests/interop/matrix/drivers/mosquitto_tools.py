"""The driver of mosquitto_pub and mosquitto_sub. Each command is one process with its own
connection, so only a further connection of the same process is reported.

It alone also answers the line `pid` with `pid NUMBER`, the ID of its newest process.
"""

import concurrent.futures
import os
import re
import subprocess
import sys
import threading

URL, VERSION, CLIENT_ID, SESSION, CA_FILE = sys.argv[1:]
SCHEME, HOST, PORT = URL.replace("//", "").split(":")
OPTIONS = ["-d", "-h", HOST, "-p", PORT, "-i", CLIENT_ID,
           "-V", {"3": "31", "4": "311", "5": "5"}[VERSION],
           *(["-c"] if SESSION == "durable" else []),
           *(["--cafile", CA_FILE] if SCHEME == "tls" else [])]
PROCESSES = []


def say(text):
    os.write(1, f"{text}\n".encode())


def start(program, *arguments):
    PROCESSES.append(subprocess.Popen(
        ["stdbuf", "-oL", program, *OPTIONS, *arguments], text=True, stdin=subprocess.PIPE,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
    return PROCESSES[-1]


def translate(process):
    connected = False
    for line in map(str.strip, process.stdout):
        if line.startswith("message "):
            say(line)
        elif line.startswith("Subscribed"):
            say("granted" + line.partition("):")[2].replace(",", ""))
        elif re.search(r"received PUB(ACK|COMP)|sending PUBLISH \(d0, q0", line):
            say("confirmed")
        elif "received CONNACK" in line:
            if connected:
                say("lost\nconnected ?")
            connected = True
        elif not line.startswith("Client "):
            say(f"error {line}")


def publish(qos, topic, count, size):
    process = start("mosquitto_pub", "-q", qos, "-t", topic, "-l")
    reader = threading.Thread(target=translate, args=[process])
    reader.start()
    process.stdin.writelines(f"{number:0{size}}\n" for number in range(int(count)))
    process.stdin.close()
    reader.join()


def main():
    # The processes share a client ID, so they run one after the other.
    worker = concurrent.futures.ThreadPoolExecutor(1)
    for line in sys.stdin:
        match line.split():
            case ["connect"]:
                say("connected ?")
            case ["subscribe", qos, *filters]:
                worker.submit(translate, start(
                    "mosquitto_sub", "-q", qos, "-F", "message %t %q %r %p",
                    *(word for each in filters for word in ("-t", each))))
            case ["publish", *arguments]:
                worker.submit(publish, *arguments)
            case ["pid"]:
                say(f"pid {PROCESSES[-1].pid}")
    worker.shutdown(wait=False, cancel_futures=True)
    for process in PROCESSES:
        process.kill()
        process.wait()


if __name__ == "__main__":
    main()

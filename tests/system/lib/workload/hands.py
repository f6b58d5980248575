"""The workers of the foreman's queue, who refuse jobs, hang, crash and vanish (G18)."""

import collections
import dataclasses

from lib import mqtt_wire as wire
from lib.workload.actor import MqttActor

SHIFT = 40  # messages after which a worker vanishes
# A good job is charged when a worker vanishes with it alone, but hardly five times.
QUEUE_FLAGS = ("--max-deliveries", "5", "--ack-timeout", "2s", "--retry-delay", "100ms",
               "--retry-delay-max", "400ms")
REFUSE, HANG, CRASH = "refuse", "hang", "crash"
# What a job does to its worker, by the remainder of its number. All of these are sent once.
PERIOD = 300
AT_FIRST = {15: REFUSE, 75: HANG, 105: CRASH, 165: REFUSE, 225: HANG}
ALWAYS = {45: REFUSE, 135: CRASH}


def is_sent_once(number):
    """Every second job is published at QoS 2. At QoS 1, a failover may make two jobs of it."""
    return number % 6 == 3


def job_problems(ids, dead):
    """`ids`: (number, job ID) of each delivery. `dead`: the numbers of the dead letters."""
    found = [f"job {number} is a dead letter, although it can succeed"
             for number in sorted(dead) if number % PERIOD not in ALWAYS]
    of_job, owners = collections.defaultdict(list), {}
    for number, job_id in sorted(ids):
        of_job[number].append(job_id)
        if not job_id:
            found.append(f"job {number} has no ID")
        elif owners.setdefault(job_id, number) != number:
            found.append(f"the jobs {owners[job_id]} and {number} share the ID {job_id}")
    return found + [f"job {number} has the IDs {', '.join(each)}"
                    for number, each in of_job.items() if is_sent_once(number) and len(each) > 1]


@dataclasses.dataclass
class Worklog:
    done: set = dataclasses.field(default_factory=set)  # the numbers of jobs and commands
    dead: set = dataclasses.field(default_factory=set)
    ids: set = dataclasses.field(default_factory=set)

    def note(self, job):
        """Returns the job's attempt."""
        told = dict(job.props.get("user_property", []))
        self.ids.add((int(job.payload), told.get("quorate-job-id", "")))
        return told.get("quorate-attempt")


class Member(MqttActor):
    share = None

    def __init__(self, spec, site, log):
        super().__init__(spec, site)
        self.log, self.taken = log, 0

    def turn(self):
        if not self.client:
            self.connect(receive_maximum=10)
            self.taken = 0
            if self.client.subscribe(self.share, qos=1).codes != [1]:
                return self.hang_up()
            self.send([self.take(each) for each in self.client.inbox])
        self.serve()
        return self.hang_up() if self.taken >= SHIFT else None


class Hand(Member):
    """A worker of the queue and a target of commands, who soon vanishes with jobs in hand."""

    share = "$share/waiting/waiting/jobs/#"

    def take(self, packet):
        number, effect = int(packet.payload), None
        if packet.topic.startswith("waiting/jobs/"):
            effects = ALWAYS | AT_FIRST if self.log.note(packet) == "1" else ALWAYS
            effect = effects.get(number % PERIOD)
        self.taken += SHIFT if effect == CRASH else 1
        if self.taken > SHIFT or effect in (HANG, CRASH):
            return b""
        if effect == REFUSE:
            return wire.acknowledge(wire.PUBACK, packet.packet_id, 0x80)
        self.log.done.add(number)
        return wire.acknowledge(wire.PUBACK, packet.packet_id)


class LetterReader(Member):
    share = "$share/waiting:dead/waiting/jobs/#"

    def take(self, packet):
        self.log.note(packet)
        self.log.dead.add(int(packet.payload))
        return wire.acknowledge(wire.PUBACK, packet.packet_id)

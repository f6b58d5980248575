"""Images as a tree's deploy/Dockerfile describes them, without a container engine; and the tree
and programs of the previous release."""

import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile

import yaml

import releases
from chart import CHART, HERE, ROOT
from lib.broker import BINARY

BUILD = os.path.join(ROOT, os.environ.get("QUORATE_BUILD_DIR", "build"))
LOGS = os.path.join(BUILD, "test-logs", "kubernetes")
PROGRAMS = os.path.dirname(os.path.abspath(BINARY))
CURL = "curl:lab"
ARCHIVE = os.environ.get("QUORATE_IMAGE")
PLAIN_FIELDS = {"USER": "User", "STOPSIGNAL": "StopSignal", "WORKDIR": "WorkingDir"}


def stages(tree):
    """For each stage of the Dockerfile, (word, text) of its instructions."""
    with open(os.path.join(tree, "deploy", "Dockerfile"), encoding="utf-8") as text:
        joined = re.sub(r"^#.*\n", "", text.read(), flags=re.MULTILINE).replace("\\\n", "")
    found = []
    for word, text in (line.split(None, 1) for line in joined.splitlines() if line.strip()):
        if word == "FROM":
            found.append([])
        else:
            found[-1].append((word, text))
    return found


def image_config(stage):
    """The OCI configuration of the last stage. An instruction that is not known here fails."""
    config = {"Env": [], "Volumes": {}, "ExposedPorts": {}}
    for word, text in stage:
        if word == "ENV":
            config["Env"] += shlex.split(text)
        elif word == "VOLUME":
            config["Volumes"] |= {path: {} for path in text.split()}
        elif word == "EXPOSE":
            config["ExposedPorts"] |= {f"{port}/tcp": {} for port in text.split()}
        elif word in ("ENTRYPOINT", "CMD"):
            config[word.capitalize()] = json.loads(text)
        elif (word, text) != ("COPY", "--from=build /image/ /"):
            config[PLAIN_FIELDS[word]] = text
    return config


def default_name():
    """The image that the chart's default values ask for."""
    with open(os.path.join(CHART, "Chart.yaml"), encoding="utf-8") as text:
        return "quorate:" + yaml.safe_load(text)["appVersion"]


def install(lab, tree, programs, name):
    """Gives every node of the lab the image of `tree` with these programs."""
    build, final = stages(tree)
    collect = next(text for word, text in build if word == "RUN" and "image-root.sh" in text)
    with tempfile.TemporaryDirectory(dir=lab) as root:
        os.chmod(root, 0o755)
        command = collect.replace(" /image", " " + shlex.quote(root))
        command = command.replace(" /build/bin", " " + shlex.quote(programs))
        subprocess.run(["bash", "-ec", command], check=True, cwd=tree)
        subprocess.run([os.path.join(HERE, "lab", "import.sh"), lab, root, name,
                        json.dumps(image_config(final))], check=True)


def install_tools(lab, name, programs):
    """Gives every node of the lab an image with these programs of this machine, in /bin."""
    with tempfile.TemporaryDirectory(dir=lab) as root:
        os.chmod(root, 0o755)
        for program in map(shutil.which, programs):
            needs = subprocess.run(["ldd", program], capture_output=True, text=True, check=True)
            files = {path: path for path in re.findall(r"/\S+", needs.stdout)}
            files[f"/bin/{os.path.basename(program)}"] = program
            for target, source in files.items():
                os.makedirs(os.path.dirname(root + target), exist_ok=True)
                shutil.copy(source, root + target)
        subprocess.run([os.path.join(HERE, "lab", "import.sh"), lab, root, name,
                        json.dumps({"Env": ["PATH=/bin"]})], check=True)


def install_current(lab):
    if ARCHIVE:
        # Without oci-layout, containerd reads manifest.json and expands the name as a kubelet does.
        with tempfile.NamedTemporaryFile() as copy, open(ARCHIVE, "rb") as archive:
            subprocess.run(["tar", "--delete", "oci-layout"], stdin=archive, stdout=copy,
                           check=True)
            subprocess.run([os.path.join(HERE, "lab", "load.sh"), lab, copy.name], check=True)
    else:
        install(lab, ROOT, PROGRAMS, default_name())


class Earlier:
    """A release in git. The environment `variable` may name a directory with its programs."""

    def __init__(self, version, commit, variable):
        self.image, self.commit, self.variable = f"quorate:{version}", commit, variable
        self.tree = os.path.join(BUILD, "previous", commit)
        self.programs = os.path.abspath(os.environ.get(variable)
                                        or os.path.join(self.tree, "build", "bin"))

    def prepare(self):
        """Unpacks and builds it. Leaves no tree if this clone lacks the commit."""
        tree = releases.unpack(self.commit)
        if tree and not os.environ.get(self.variable):
            print(f"building {self.commit}; {self.variable} names programs to use instead",
                  flush=True)
            releases.build(tree, "quorate", "quoratectl")


PREVIOUS = Earlier("0.6.0", "21d7cad5", "QUORATE_PREVIOUS_BIN_DIR")

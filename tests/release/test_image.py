"""The image in a container engine."""

import unittest

from artifacts import TAG, assert_queued, attempt, example, load_image, logs, new_folder, queue
from artifacts import remove_containers, run
from lib.wait import wait_until

USER = 10001
NAME = "quorate"
OPEN = ("-e", 'QUORATE_LISTENERS=[{url: "tcp://0.0.0.0:1883"}]',
        "-e", "QUORATE_AUTH__ALLOW_ANONYMOUS=true")
YAML = 'listeners: [{url: "tcp://0.0.0.0:1883"}]\nauth: {allow_anonymous: true}\n'
MOSQUITTO = ("listener 1883\nallow_anonymous true\npersistence true\n"
             "persistence_location /mosquitto/data/\n")


def await_ready():
    wait_until(lambda: "quorate ready" in logs(NAME), lambda: logs(NAME))


def kill():
    """With its anonymous volumes."""
    run("docker", "rm", "--force", "--ignore", "--volumes", "--time=0", NAME)


def replace(*options):
    kill()
    run("docker", "run", "-d", "--name", NAME, "-p", "127.0.0.1:1883:1883", *options, TAG)
    await_ready()


def mounted_configuration(text, encoding="utf-8"):
    file = new_folder() / "quorate.yaml"
    file.write_text(text, encoding)
    return f"--volume={file}:/etc/quorate/quorate.yaml:ro"


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        load_image()

    def tearDown(self):
        remove_containers()

    def assert_survives_its_container(self, script, **more):
        for step in queue, assert_queued:
            kill()
            run("bash", "-ec", script, **more)
            await_ready()
            step(100)

    def test_the_anonymous_example_serves_on_loopback_and_keeps_messages(self):
        build, line = example("docs/install.md", "ALLOW_ANONYMOUS").split("\n", 1)
        self.assertEqual(build, f"docker build -f deploy/Dockerfile -t {TAG} .")
        self.assert_survives_its_container(line)
        self.assertEqual(run("docker", "port", NAME), "1883/tcp -> 127.0.0.1:1883\n")
        self.assertNotIn("QUORATE_LISTENERS", logs(NAME))
        run("docker", "stop", NAME)
        self.assertEqual(run("docker", "wait", NAME), "0\n")

    def test_a_mosquitto_conf_puts_the_data_into_its_volume(self):
        folder = new_folder()
        (folder / "mosquitto.conf").write_text(MOSQUITTO)
        script = example("docs/install.md", "/mosquitto/data").replace("sudo ", "")
        self.assert_survives_its_container(script, cwd=folder)
        self.assertTrue(list(folder.glob("data/**/FORMAT")))

    def test_the_example_with_a_password_admits_only_its_user(self):
        run("bash", "-ec", example("docs/install.md", "--hash-password"), cwd=new_folder(),
            input="a long secret\n")
        await_ready()
        publish = ("mosquitto_pub", "-h", "127.0.0.1", "-q", "1", "-t", "a", "-n")
        run(*publish, "-u", "ann", "-P", "a long secret")
        self.assertIn("Connection Refused", attempt(*publish).stderr)

    def test_a_mounted_file_is_read_also_in_utf_16_and_names_the_data_directory(self):
        data = new_folder(USER)
        replace(mounted_configuration(YAML + "node: {data_dir: /data}\n", "utf-16"),
                f"--volume={data}:/data")
        self.assertTrue((data / "FORMAT").exists())

    def test_data_where_the_image_of_0_4_0_put_it_is_used_with_a_warning(self):
        options = (mounted_configuration(YAML + "node: {data_dir: /data}\n"),
                   f"--volume={new_folder(USER)}:/data", "--volume=old:/var/lib/quorate")
        replace(*options, "-e", "QUORATE_NODE__DATA_DIR=/var/lib/quorate")
        queue(100)
        replace(*options)
        assert_queued(100)
        self.assertRegex(logs(NAME), "warn.*/var/lib/quorate")

    def test_without_options_it_names_the_variable_that_opens_a_listener(self):
        replace()
        self.assertRegex(logs(NAME), "warn.*QUORATE_LISTENERS")

    def test_a_volume_of_root_is_refused_with_the_user_id(self):
        done = attempt("docker", "run", f"--volume={new_folder()}:/var/lib/quorate", TAG)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(str(USER), done.stdout + done.stderr)

    def test_it_carries_durable_messages_in_256_mib(self):
        replace(*OPEN, "--memory=256m", "--memory-swap=256m")
        queue(10_000)
        assert_queued(10_000)

    def test_a_backup_and_a_configuration_are_read_from_standard_input(self):
        replace(*OPEN)
        queue(100)
        run("docker", "exec", "-i", NAME, "quoratectl", "config", "validate", "-f", "-", input=YAML)
        volume = "--volume=restored:/var/lib/quorate"
        run("bash", "-o", "pipefail", "-c",
            f"docker exec {NAME} quoratectl backup create --to - | "
            f"docker run --rm -i {volume} --entrypoint quoratectl {TAG} backup restore -f -")
        replace(*OPEN, volume)
        assert_queued(100)

    def test_files_are_copied_in_as_kubectl_cp_does(self):
        folder = new_folder()
        (folder / "file").write_text("copied")
        replace()
        run("docker", "exec", NAME, "test", "-d", "/tmp")
        run("sh", "-c", f"tar -c file | docker exec -i {NAME} tar -xmf - -C /tmp", cwd=folder)
        self.assertEqual(run("docker", "exec", NAME, "cat", "/tmp/file"), "copied")

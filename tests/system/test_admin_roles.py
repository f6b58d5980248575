"""Which role may call which method of the admin API."""

import json
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.users import ctl

try:
    import grpc
except ImportError:
    grpc = None

# With an empty request. Every other method is open to all roles.
NEEDS = {
    "inspect": """QueuePeek RetainedGet TopicWatch DeadLetterShow HistoryRead""",
    "operate": """NodeDrain NodeUndrain ClientDisconnect DebugBundle CertificateReload ConfigReload
        LeaderTransfer ClientBan ClientUnban UserBan UserUnban LogTail OptionList ListenerSwitch
        Snapshot Scrub TraceStart TraceStop ConnectorPause ConnectorResume ConnectorSkip
        DeadLetterRedrive RebalanceStart RebalanceStop DeclaredQueueRedrive""",
    "admin": """NodeDecommission NodeForget UserPut UserSetPassword UserRemove UserImport AclPut
        AclRemove AclApply BackupCreate SessionDelete SessionDeleteAway QueuePurge RetainedDelete
        RetainedDeleteMatching AuditTail OptionSet TokenIssue TokenRevoke TokenList ConnectorPut
        ConnectorTest ConnectorTry ConnectorBrowse ConnectorRemove DeadLetterPurge HistoryReplay
        HistoryPurge TopicPublish ApplyBegin ApplyStage ApplySwitch TenantCreate TenantUpdate
        TenantPurge TenantForget
        TenantRemove DeclaredQueueCreate DeclaredQueueUpdate DeclaredQueueDelete
        DeclaredQueuePurge DeclaredQueuePurgeDead DelayedCancel CommandCancel UserForget""",
}


@quorate_only
@unittest.skipUnless(grpc, "python3-grpcio is not installed")
class Roles(unittest.TestCase):
    def test_every_method_answers_every_role_as_released(self):
        broker = Broker().start()
        self.addCleanup(broker.stop)
        channel = self.enterContext(grpc.insecure_channel(f"127.0.0.1:{broker.admin_port}"))
        methods = ctl(broker, "-o", "jsonpath=.entries[*].name", "api", "list")[1].split()

        def denied(method, token):
            call = channel.unary_stream("/quorate.v1." + method.replace(".", "/"))(
                b"", timeout=30, metadata=[("authorization", f"Bearer {token}")])
            try:
                next(call, None)
            except grpc.RpcError as error:
                return error.code() == grpc.StatusCode.PERMISSION_DENIED
            call.cancel()
            return False
        for role in ("read", "inspect", "operate", "admin"):
            issued = ctl(broker, "-o", "json", "token", "issue", role, "--role", role)[1]
            refused = [each.split(".")[1] for each in methods
                       if denied(each, json.loads(issued)["token"])]
            self.assertCountEqual(refused, [
                name for needed, names in NEEDS.items() for name in names.split()
                if role not in (needed, "admin")], role)


if __name__ == "__main__":
    unittest.main()

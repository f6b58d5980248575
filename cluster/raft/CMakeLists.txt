target_sources(cluster_raft PRIVATE
    configuration.cpp election.cpp fingerprint.cpp membership.cpp message_codec.cpp progress.cpp
    quiescence.cpp raft_log.cpp raft_node.cpp read_index.cpp replication.cpp snapshot.cpp
    snapshot_transfer.cpp transfer.cpp)

rules:
  - {user: archiver, max_queued_bytes: 50GiB, max_queued_messages: 10000000, queue_full: reject}
  - group: [guests, "visitor-*"]
    client_id: "dash-*-*"
    queue_full: drop_oldest

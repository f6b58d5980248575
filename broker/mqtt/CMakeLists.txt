target_sources(broker_net PRIVATE
    acknowledge.cpp backlog.cpp channel.cpp clearance.cpp connect.cpp deliver.cpp
    encoded_publish.cpp ending.cpp flow_control.cpp pending_queue.cpp publish.cpp queued_blocks.cpp
    received_ids.cpp subscribe.cpp topic_alias.cpp)

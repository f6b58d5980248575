# A target NAME_fuzz has its inputs in corpus/, and words in NAME.dict if that exists.
#
# Without libFuzzer all targets are one program. Under ASan, one each would be 11 GB, and writing
# that stalls the syncs of the clusters that are tested meanwhile.
if(NOT QUORATE_FUZZ)
    add_executable(fuzz_replay EXCLUDE_FROM_ALL replay_main.cpp)
    target_link_options(fuzz_replay PRIVATE "LINKER:--export-dynamic-symbol=*_fuzz")
    quorate_test_headers(0 fuzz_replay)
endif()

function(quorate_fuzzer_sources name)
    if(NOT QUORATE_FUZZ)
        set(name fuzz_replay)
    endif()
    target_sources(${name} PRIVATE ${ARGN})
endfunction()

# quorate_fuzzers(library NAME ...)
function(quorate_fuzzers library)
    list(TRANSFORM ARGN APPEND _fuzz)
    foreach(name IN LISTS ARGN)
        if(QUORATE_FUZZ)
            add_executable(${name})
            target_link_libraries(${name} PRIVATE ${library})
            target_link_options(${name} PRIVATE -fsanitize=fuzzer)
        else()
            target_link_libraries(fuzz_replay PRIVATE ${library})
            set_source_files_properties(${name}.cpp PROPERTIES
                                        COMPILE_DEFINITIONS LLVMFuzzerTestOneInput=${name})
        endif()
        quorate_fuzzer_sources(${name} ${name}.cpp)
    endforeach()
endfunction()

quorate_fuzzers(quorate_proto admin_text audit backup envelope mqtt_packet mqtt_property
    mqtt_topic origin sparkplug_payload text_file)
quorate_fuzzers(quorate_cluster fragment group group_peers link node parcel raft shard
    node_request storage_records)
quorate_fuzzers(quorate_config config ctl_duration mosquitto_conf yaml_document)
# With the library instead, CI would compile all of quoratectl under ASan for these files.
quorate_fuzzer_sources(ctl_duration_fuzz ../../broker/ctl/durations.cpp)
quorate_fuzzers(quorate_broker access auth_password_file auth_scram auth_token ban_file bridge
    channel client_cursor connector_condition connector_definition connector_record
    connector_template connector_values console dtls dynamic_security forwarded go_auth_acl
    history_filter hook_formats http
    mosquitto_db mqttsn_codec mqttsn_translator net_proxy net_stack net_tls_files net_upgrade
    net_websocket publish queue_definition queue_rules tenant_file topic_search user_form
    will_author)
foreach(name queue_definition_fuzz tenant_file_fuzz)
    quorate_fuzzer_sources(${name} no_admin_client.cpp ../../broker/ctl/definitions/keys.cpp
        ../../broker/ctl/definitions/queues.cpp ../../broker/ctl/definitions/tenants.cpp)
endforeach()
quorate_fuzzer_sources(mqttsn_translator_fuzz ../unit/mqttsn/rig.cpp)
quorate_fuzzer_sources(group_peers_fuzz forged_messages.cpp)
# The group of the unit tests, which watch the same invariants.
quorate_fuzzer_sources(raft_fuzz
    forged_messages.cpp ../unit/raft/raft_cluster.cpp ../unit/raft/raft_replica.cpp)

if(QUORATE_BACNET)
    quorate_fuzzers(quorate_broker bacnet_answer)
endif()
if(QUORATE_HTTP_CONNECTOR)
    quorate_fuzzers(quorate_broker http_answer http_body)
endif()
if(QUORATE_MODBUS)
    quorate_fuzzers(quorate_broker modbus_answer modbus_command)
endif()
if(TARGET connector_opcua)
    quorate_fuzzers(quorate_broker opcua_address)
endif()
if(QUORATE_POSTGRES)
    quorate_fuzzers(quorate_broker postgres)
endif()
if(QUORATE_SQL)
    quorate_fuzzers(quorate_broker sql)
endif()
if(QUORATE_QUIC)
    quorate_fuzzers(quorate_broker quic)
    quorate_fuzzer_sources(quic_fuzz
        ../unit/app/fake_port.cpp ../unit/quic/quic_client.cpp ../unit/quic/quic_rig.cpp)
endif()

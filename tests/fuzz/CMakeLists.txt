# A target NAME_fuzz has its inputs in corpus/, and words in NAME.dict if that exists.
quorate_library(quorate_fuzz_replay SOURCES replay_main.cpp DEPS quorate_proto)
quorate_optimize(1 quorate_fuzz_replay)

# quorate_fuzzers(library NAME ...): libFuzzer programs with QUORATE_FUZZ, and otherwise programs
# that replay inputs. CI builds them under ASan, so a plain build makes them only on request.
function(quorate_fuzzers library)
    list(TRANSFORM ARGN APPEND _fuzz)
    foreach(name IN LISTS ARGN)
        add_executable(${name} ${name}.cpp)
        target_link_libraries(${name} PRIVATE ${library})
        if(QUORATE_FUZZ)
            target_link_options(${name} PRIVATE -fsanitize=fuzzer)
        else()
            target_link_libraries(${name} PRIVATE quorate_fuzz_replay)
            set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL TRUE)
            quorate_test_headers(0 ${name})
        endif()
    endforeach()
endfunction()

quorate_fuzzers(quorate_proto audit backup mqtt_packet mqtt_property mqtt_topic origin
    sparkplug_payload text_file)
quorate_fuzzers(quorate_cluster fragment group group_peers link node parcel raft shard
    storage_records)
quorate_fuzzers(quorate_config config mosquitto_conf yaml_document)
quorate_fuzzers(quorate_ctl ctl_duration)
quorate_fuzzers(quorate_broker access auth_password_file auth_scram auth_token ban_file bridge
    channel client_cursor connector_condition connector_definition connector_record
    connector_template connector_values console dtls go_auth_acl history_filter hook_formats http
    mosquitto_db mqttsn_codec mqttsn_translator net_proxy net_stack net_tls_files net_upgrade
    net_websocket publish queue_rules topic_search user_form will_author)
target_sources(mqttsn_translator_fuzz PRIVATE ../unit/mqttsn/rig.cpp)
target_sources(group_peers_fuzz PRIVATE forged_messages.cpp)
# The group of the unit tests, which watch the same invariants.
target_sources(raft_fuzz PRIVATE
    forged_messages.cpp ../unit/raft/raft_cluster.cpp ../unit/raft/raft_replica.cpp)

if(QUORATE_BACNET)
    quorate_fuzzers(quorate_broker bacnet_answer)
endif()
if(QUORATE_HTTP_CONNECTOR)
    quorate_fuzzers(quorate_broker http_body)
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
    target_sources(quic_fuzz PRIVATE
        ../unit/app/fake_port.cpp ../unit/quic/quic_client.cpp ../unit/quic/quic_rig.cpp)
endif()

target_sources(quorate_config PRIVATE
    address.cpp checks.cpp command_line.cpp config.cpp file_watch.cpp held_options.cpp
    mosquitto/bridge_topic.cpp mosquitto/dynamic_security.cpp
    mosquitto/bridges.cpp mosquitto/conf_file.cpp mosquitto/convert.cpp mosquitto/directives.cpp
    mosquitto/go_auth.cpp mosquitto/limit_options.cpp mosquitto/listeners.cpp mosquitto/machine.cpp
    mosquitto/yaml_writer.cpp option_list.cpp option_text.cpp paths.cpp reload.cpp rule_list.cpp
    scalar.cpp udp_checks.cpp units.cpp yaml_document.cpp yaml_loader.cpp)

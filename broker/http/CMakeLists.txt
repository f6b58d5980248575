target_sources(broker_http PRIVATE client.cpp request_parser.cpp url.cpp)

kdb_package(net DEPS kdb_base kdb_tls asio protobuf::libprotobuf c-ares::cares Threads::Threads)

kdb_package(acl DEPS kdb_redis kdb_base OpenSSL::Crypto)

# What `cmake --install` copies, and `make package` (CPack) makes a Debian package of.
include(GNUInstallDirs)
set(docs ${CMAKE_INSTALL_DATAROOTDIR}/doc/eraftkdb)
install(TARGETS kdb-kv kdb-meta kdb-proxy kdbctl kdb-backup RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES CHANGELOG.md CONTRIBUTING.md LICENSE README.md SECURITY.md DESTINATION ${docs} COMPONENT manual)
# README.md leads to these.
file(GLOB_RECURSE pages RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS docs/*.md docs/*.png docs/*.svg pkg/*.md e2e/*.md operator/*.md proto/kv.proto
     charts/eraftkdb-operator/dashboards/*.json charts/eraftkdb-operator/files/alerts.yaml manifests/examples/*.yaml)
foreach(page ${pages})
  get_filename_component(folder ${page} DIRECTORY)
  install(FILES ${page} DESTINATION ${docs}/${folder} COMPONENT manual)
endforeach()
# Units and settings name the directories, which are known only now: `cmake --install --prefix` may change them.
install(CODE "set(KDB_PACKAGING \"${CMAKE_SOURCE_DIR}/cmake/packaging\")\nset(KDB_UNITS \"${CMAKE_BINARY_DIR}/units\")")
install(SCRIPT cmake/packaging/configure.cmake)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME eraftkdb)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "ERaftKDB maintainers <maintainers@eraftkdb.example>" CACHE STRING "Maintainer of the package")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "strongly consistent database that speaks the Redis protocol")
set(CPACK_PACKAGE_DESCRIPTION_FILE ${CMAKE_SOURCE_DIR}/cmake/packaging/description)
set(CPACK_STRIP_FILES ON)
# The install prefix is /usr for real, not below a staging directory: files get their final paths written in.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_SOURCE_DIR}/cmake/packaging/debian.cmake)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "ca-certificates, systemd | systemd-standalone-sysusers")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
    "${CMAKE_SOURCE_DIR}/cmake/packaging/conffiles;${CMAKE_SOURCE_DIR}/cmake/packaging/postinst;${CMAKE_SOURCE_DIR}/cmake/packaging/prerm;${CMAKE_SOURCE_DIR}/cmake/packaging/postrm")
include(CPack)

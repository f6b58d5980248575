# `cmake --install`, and a Debian package by `cpack` in the build directory: the programs, a hardened
# service, its configuration and the manual. Files: deploy/debian/.

set(debian "${PROJECT_SOURCE_DIR}/deploy/debian")
if(QUORATE_OPEN62541_UNPACKED AND TARGET quorate-without-opcua)
    install(PROGRAMS "$<TARGET_FILE:quorate-without-opcua>" DESTINATION bin RENAME quorate)
    install(CODE "
        if(CMAKE_INSTALL_DO_STRIP)
            execute_process(COMMAND \"${CMAKE_STRIP}\"
                            \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/bin/quorate\"
                            COMMAND_ERROR_IS_FATAL ANY)
        endif()")
elseif(NOT QUORATE_OPEN62541_UNPACKED)
    install(TARGETS quorate RUNTIME DESTINATION bin)
endif()
install(TARGETS quoratectl RUNTIME DESTINATION bin)
# The quickstart does not build it.
install(TARGETS quorate-bench RUNTIME DESTINATION bin OPTIONAL)
install(FILES "${PROJECT_SOURCE_DIR}/README.md" DESTINATION share/doc/quorate)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs" DESTINATION share/doc/quorate)
# What the pages for operators link to.
foreach(file .github/SECURITY.md deploy/README.md deploy/compose.yaml proto/quorate/v1/hook.proto
             proto/quorate/v1/publish.proto)
    get_filename_component(folder "${file}" DIRECTORY)
    install(FILES "${PROJECT_SOURCE_DIR}/${file}" DESTINATION "share/doc/quorate/${folder}")
endforeach()
install(DIRECTORY "${PROJECT_SOURCE_DIR}/deploy/monitoring" DESTINATION share/doc/quorate/deploy)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/helm" DESTINATION share/doc/quorate)
install(FILES "${debian}/sysusers.conf" DESTINATION lib/sysusers.d RENAME quorate.conf)
install(FILES "${debian}/quorate.bash" DESTINATION share/bash-completion/completions RENAME quorate)
install(CODE "
    set(debian \"${debian}\")
    set(quoratectl \"$<TARGET_FILE:quoratectl>\")
    set(stage \"${PROJECT_BINARY_DIR}/install-stage\")")
install(SCRIPT "${CMAKE_CURRENT_LIST_DIR}/QuorateInstall.cmake")

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME quorate)
# For dpkg, only a tilde sorts a development version before its release.
string(REPLACE "-" "~" CPACK_PACKAGE_VERSION "${QUORATE_VERSION}")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Clustered MQTT broker that acknowledges only what a quorum holds")
set(CPACK_PACKAGE_CONTACT "Quorate maintainers <quorate@localhost>")
# So that QuorateInstall.cmake sees the real prefix.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "passwd, init-system-helpers")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, logrotate")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
    "${debian}/postinst;${debian}/prerm;${debian}/postrm;${debian}/conffiles")
include(CPack)

# `cmake --install`, and a Debian package by `cpack` in the build directory: the three programs, a
# hardened service, its configuration and the manual. Files: deploy/debian/.

set(debian "${PROJECT_SOURCE_DIR}/deploy/debian")
install(TARGETS quorate quoratectl quorate-bench RUNTIME DESTINATION bin)
install(FILES "${PROJECT_SOURCE_DIR}/README.md" DESTINATION share/doc/quorate)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs" DESTINATION share/doc/quorate)
install(FILES "${debian}/quorate.service" DESTINATION /lib/systemd/system)
install(FILES "${debian}/quorate.yaml" DESTINATION /etc/quorate)
install(FILES "${debian}/logrotate" DESTINATION /etc/logrotate.d RENAME quorate)
# Manual page and completion are what the program says of itself.
install(CODE "
    execute_process(COMMAND \"$<TARGET_FILE:quoratectl>\" reference --man COMMAND gzip -9n
                    OUTPUT_FILE \"${PROJECT_BINARY_DIR}/quoratectl.1.gz\" COMMAND_ERROR_IS_FATAL ANY)
    execute_process(COMMAND \"$<TARGET_FILE:quoratectl>\" completion bash
                    OUTPUT_FILE \"${PROJECT_BINARY_DIR}/quoratectl.bash\" COMMAND_ERROR_IS_FATAL ANY)")
install(FILES "${PROJECT_BINARY_DIR}/quoratectl.1.gz" DESTINATION share/man/man1)
install(FILES "${PROJECT_BINARY_DIR}/quoratectl.bash" DESTINATION share/bash-completion/completions
        RENAME quoratectl)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME quorate)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Clustered MQTT broker that acknowledges only what a quorum holds")
set(CPACK_PACKAGE_CONTACT "Quorate maintainers <quorate@localhost>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "passwd, init-system-helpers")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS logrotate)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
    "${debian}/postinst;${debian}/prerm;${debian}/postrm;${debian}/conffiles")
include(CPack)

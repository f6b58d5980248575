# Runs at install time, when --prefix is known: the files that name paths, and those that quoratectl
# prints. Expects `debian`, `quoratectl` and `stage` from QuoratePackage.cmake.

cmake_policy(VERSION 4.4)
get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/." ABSOLUTE)
string(REGEX REPLACE "/$" "" prefix "${prefix}")
set(etc "${prefix}/etc")
if(prefix STREQUAL "/usr")
    set(etc /etc)
endif()
# Installations from one build directory may run at once, and each stages its own paths.
string(RANDOM LENGTH 12 suffix)
string(APPEND stage "-${suffix}")
file(MAKE_DIRECTORY "${stage}")

# Stages a file of deploy/debian, which is written for /usr and /etc, with this prefix's paths.
function(stage_for_prefix name)
    file(READ "${debian}/${name}" text)
    string(REGEX REPLACE "/usr(/bin/quorate|/share/doc/quorate)" "@prefix@\\1" text "${text}")
    string(REGEX REPLACE "/etc(/quorate|/logrotate.d)" "@etc@\\1" text "${text}")
    string(CONFIGURE "${text}" text @ONLY)
    file(WRITE "${stage}/${name}" "${text}")
endfunction()

function(stage_output name)
    execute_process(COMMAND ${ARGN} OUTPUT_FILE "${stage}/${name}" COMMAND_ERROR_IS_FATAL ANY)
endfunction()

foreach(name quorate.service quorate.yaml quorate.8 logrotate)
    stage_for_prefix(${name})
endforeach()
stage_output(quorate.8.gz gzip -9nc "${stage}/quorate.8")
stage_output(quoratectl.1.gz "${quoratectl}" reference --man COMMAND gzip -9n)
stage_output(quoratectl "${quoratectl}" completion bash)
stage_output(_quoratectl "${quoratectl}" completion zsh)
stage_output(quoratectl.fish "${quoratectl}" completion fish)

file(INSTALL "${stage}/quorate.service" DESTINATION "${prefix}/lib/systemd/system")
file(INSTALL "${stage}/quorate.8.gz" DESTINATION "${prefix}/share/man/man8")
file(INSTALL "${stage}/quoratectl.1.gz" DESTINATION "${prefix}/share/man/man1")
file(INSTALL "${stage}/quoratectl" DESTINATION "${prefix}/share/bash-completion/completions")
file(INSTALL "${stage}/_quoratectl" DESTINATION "${prefix}/share/zsh/vendor-completions")
file(INSTALL "${stage}/quoratectl.fish" DESTINATION "${prefix}/share/fish/vendor_completions.d")
file(INSTALL "${stage}/quorate.yaml" DESTINATION "${prefix}/share/doc/quorate/examples")
# A second installation keeps what the operator has edited.
if(NOT EXISTS "$ENV{DESTDIR}${etc}/quorate/quorate.yaml")
    file(INSTALL "${stage}/quorate.yaml" DESTINATION "${etc}/quorate")
endif()
if(NOT EXISTS "$ENV{DESTDIR}${etc}/logrotate.d/quorate")
    file(INSTALL "${stage}/logrotate" DESTINATION "${etc}/logrotate.d" RENAME quorate)
endif()
file(REMOVE_RECURSE "${stage}")

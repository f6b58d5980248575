set(kinds bacnet http kafka modbus postgres)
set(options BACNET HTTP_CONNECTOR KAFKA MODBUS POSTGRES)
set(readers QUORATE_READ_BRIDGE=read_bridge QUORATE_READ_HISTORY=read_history
            QUORATE_READ_REPUBLISH=read_republish)
foreach(kind option IN ZIP_LISTS kinds options)
    string(TOUPPER ${kind} name)
    list(APPEND readers "QUORATE_READ_${name}=$<IF:$<BOOL:${QUORATE_${option}}>,read_${kind},nullptr>")
endforeach()

function(quorate_kinds name opcua_reader)
    quorate_batches(${name} LEVEL 1 DEPS broker_dependencies)
    target_sources(${name} PRIVATE kinds.cpp)
    target_compile_definitions(${name} PRIVATE ${readers} QUORATE_READ_OPCUA=${opcua_reader})
endfunction()

# A program links one of the two.
quorate_kinds(kinds_without_opcua nullptr)
if(TARGET connector_opcua)
    quorate_kinds(kinds_with_opcua read_opcua)
endif()

# Sockets of HTTP are a library of their own (http/), so that a change in one does not wait for the
# other's heavy headers.
find_package(spdlog REQUIRED)
find_package(RocksDB REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_package(CURL REQUIRED)
find_package(Protobuf REQUIRED)
find_package(gRPC CONFIG REQUIRED)
find_program(NL_GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)

# Valid input can trip the debug assertions of Beast's parser, which Boost disables only with NDEBUG. An example is a chunked body that arrives
# as "0\r\n" and then one more byte.
add_compile_definitions(BOOST_DISABLE_ASSERTS)
# Debian's Abseil includes <ciso646>, which has a #warning.
add_compile_options(-Wno-cpp)

# The protobuf and gRPC code of proto/; its headers are included in io/grpc and io/internal only.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/proto)
file(MAKE_DIRECTORY ${generated})
set(sources "")
foreach(name nomad_lite scheduler)
  set(outputs ${generated}/${name}.pb.cc ${generated}/${name}.pb.h ${generated}/${name}.grpc.pb.cc ${generated}/${name}.grpc.pb.h)
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}/proto --cpp_out=${generated} --grpc_out=${generated}
            --plugin=protoc-gen-grpc=${NL_GRPC_CPP_PLUGIN} ${CMAKE_SOURCE_DIR}/proto/${name}.proto
    DEPENDS ${CMAKE_SOURCE_DIR}/proto/${name}.proto
    COMMENT "Generating ${name}.pb and ${name}.grpc.pb"
    VERBATIM)
  list(APPEND sources ${generated}/${name}.pb.cc ${generated}/${name}.grpc.pb.cc)
endforeach()
add_library(nl_proto STATIC ${sources})
target_compile_options(nl_proto PRIVATE $<$<CONFIG:Release>:-O1> -fno-exceptions)
target_include_directories(nl_proto SYSTEM PUBLIC ${generated})
target_link_libraries(nl_proto PUBLIC protobuf::libprotobuf gRPC::grpc++)
if(NL_SANITIZE STREQUAL thread)
  add_library(tsan_grpc OBJECT ${CMAKE_SOURCE_DIR}/tests/tsan_grpc.cc)
  target_link_libraries(nl_proto INTERFACE $<TARGET_OBJECTS:tsan_grpc>)
endif()

nl_link_archives()
nl_module(io os
  DEPS base crypto env hcl expr wire dns routing request acme
  LIBS nl_proto spdlog::spdlog $<IF:$<BOOL:${NL_LINK_ARCHIVES}>,RocksDB::rocksdb,RocksDB::rocksdb-shared> OpenSSL::SSL OpenSSL::Crypto CURL::libcurl ZLIB::ZLIB absl::time Threads::Threads
  EXCLUDE "/src/io/http/" "/src/io/static_link/")
# Static programs link their own copy of this file (NlStatic.cmake), so it must be a separate member of the archive.
set_source_files_properties(spawn.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# nl_carried_zones(TARGET FOLDER): the time zones of the folder become part of the target.
function(nl_carried_zones target folder)
  set(out ${CMAKE_CURRENT_BINARY_DIR}/${target}_zones.cc)
  add_custom_command(OUTPUT ${out}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/pack_zones.py ${folder} ${out}
    DEPENDS ${CMAKE_SOURCE_DIR}/tools/pack_zones.py ${folder}/tzdata.zi
    COMMENT "Packing the time zones"
    VERBATIM)
  target_sources(${target} PRIVATE ${out})
  set_source_files_properties(${out} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()
nl_carried_zones(nl_io /usr/share/zoneinfo)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/http/CMakeLists.txt)
  add_subdirectory(http)
endif()

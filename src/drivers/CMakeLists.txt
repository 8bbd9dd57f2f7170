find_package(Threads REQUIRED)
find_package(CURL REQUIRED)
find_package(LibArchive REQUIRED)
find_package(Protobuf REQUIRED)
nl_link_archives()

# A small program of its own (nl_static_program: src/supervisor).
nl_static_program(nomad-lite-shim programs/shim_main.cc programs/log_writer.cc programs/stop_recorder.cc programs/launcher.cc programs/process_family.cc programs/device_filter.cc
  programs/item_streams.cc programs/sequence_runner.cc processes/item_processes.cc
  ${CMAKE_SOURCE_DIR}/src/supervisor/programs/log_stream.cc)
target_link_options(nomad-lite-shim PRIVATE ${nl_thread_functions})

# The http driver's program, beside the supervisor's: it shares libraries with the agent, since libcurl comes with many.
add_executable(nomad-lite-http programs/http_main.cc programs/http_exchange.cc artifacts/egress.cc
  ${CMAKE_SOURCE_DIR}/src/io/curl_handle.cc ${CMAKE_SOURCE_DIR}/src/io/url.cc)
nl_warnings(nomad-lite-http)
target_link_libraries(nomad-lite-http PRIVATE nl_base CURL::libcurl)
target_link_options(nomad-lite-http PRIVATE -s -Wl,--gc-sections)

# Loads NVIDIA's library for the agent. It is the one dynamic program, and asks for nothing that an old C library lacks.
add_executable(nomad-lite-nvml programs/nvml_main.cc)
target_include_directories(nomad-lite-nvml PRIVATE ${CMAKE_SOURCE_DIR}/src)
nl_warnings(nomad-lite-nvml)
target_compile_options(nomad-lite-nvml PRIVATE -Os -fno-exceptions -fno-stack-protector -fno-sanitize=all)
target_link_options(nomad-lite-nvml PRIVATE -s -nostartfiles -nodefaultlibs -fno-sanitize=all -Wl,-e,nl_start,--no-as-needed,-z,noseparate-code)
target_link_libraries(nomad-lite-nvml PRIVATE -l:libdl.so.2 -l:libc.so.6)

# containerd's messages, without their descriptions. Included in containerd/*.cc only.
set(ctr_proto ${CMAKE_CURRENT_BINARY_DIR}/proto)
file(MAKE_DIRECTORY ${ctr_proto})
add_custom_command(
  OUTPUT ${ctr_proto}/containerd.pb.cc ${ctr_proto}/containerd.pb.h
  COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}/proto --cpp_out=${ctr_proto} ${CMAKE_SOURCE_DIR}/proto/containerd.proto
  DEPENDS ${CMAKE_SOURCE_DIR}/proto/containerd.proto
  COMMENT "Generating containerd.pb"
  VERBATIM)
add_library(nl_containerd_proto STATIC ${ctr_proto}/containerd.pb.cc)
target_include_directories(nl_containerd_proto SYSTEM PUBLIC ${ctr_proto})
target_link_libraries(nl_containerd_proto PUBLIC protobuf::libprotobuf)
target_compile_options(nl_containerd_proto PRIVATE $<$<CONFIG:Release>:-O1> -fno-exceptions)

# The same for CSI plugins. Included in csi/csi_messages.cc only.
add_custom_command(
  OUTPUT ${ctr_proto}/csi.pb.cc ${ctr_proto}/csi.pb.h
  COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR}/proto --cpp_out=${ctr_proto} ${CMAKE_SOURCE_DIR}/proto/csi.proto
  DEPENDS ${CMAKE_SOURCE_DIR}/proto/csi.proto
  COMMENT "Generating csi.pb"
  VERBATIM)
target_sources(nl_containerd_proto PRIVATE ${ctr_proto}/csi.pb.cc)

nl_module(drivers os BRIEF_OPTIMISING PRECOMPILE client/driver.h filesystem io/log.h
  DEPS base crypto env model wire compose slurm protocol server client api io balancer supervisor LIBS nl_io_http nl_containerd_proto Threads::Threads CURL::libcurl LibArchive::LibArchive EXCLUDE "/programs/")

# These take a program in, so they are compiled by themselves, and again when it changes.
set_source_files_properties(oci/shim.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-shim"
  COMPILE_DEFINITIONS NL_SHIM_FILE="${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-shim")
set_source_files_properties(builtin/http_program.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-http"
  COMPILE_DEFINITIONS NL_HTTP_FILE="${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-http")
set_source_files_properties(fingerprint/nvml_library.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-nvml"
  COMPILE_DEFINITIONS NL_NVML_FILE="${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-nvml")
add_dependencies(nl_drivers nomad-lite-shim nomad-lite-http nomad-lite-nvml)

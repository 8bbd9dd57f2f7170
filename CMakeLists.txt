cmake_minimum_required(VERSION 4.4)
project(nomad_lite VERSION 0.8.0 LANGUAGES CXX C)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# The project has no C++ modules, and scanning for them would preprocess every file a second time.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

set(NL_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize= takes them; empty for none")
option(NL_PURE_ONLY "Build only the modules that need no third-party runtime (the check tree)" OFF)
option(NL_UNITY "Compile the files of a module in groups: half the time for everything, some more for one changed file" ON)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "The build needs GCC 16, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}. Run tools/check_toolchain, and remove ${CMAKE_BINARY_DIR}.")
endif()
# Clang would take the standard library of Debian's older GCC.
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE nl_libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET nl_libgcc PARENT_PATH nl_gcc)
  add_compile_options(--gcc-install-dir=${nl_gcc})
  add_link_options(--gcc-install-dir=${nl_gcc})
endif()
# CI builds with GCC 16. A warning that only a newer compiler gives must not stop a user's build.
set(nl_ci_compiler OFF)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS 17)
  set(nl_ci_compiler ON)
endif()
option(NL_WERROR "Treat warnings as errors" ${nl_ci_compiler})

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
# Assertions stay on in release, so NDEBUG is never defined.
# Release carries no line tables (they cost a tenth of the compile time); assertions name their line themselves, the symbol table
# names functions, and -DNL_DEBUG_INFO=ON brings the lines for a debugger or a profile.
option(NL_DEBUG_INFO "Line tables in the release build" OFF)
set(CMAKE_CXX_FLAGS_RELEASE "-O2")
if(NL_DEBUG_INFO)
  string(APPEND CMAKE_CXX_FLAGS_RELEASE " -g1")
endif()
# The sanitizer trees are not optimized, because optimizing instrumented code takes three times as long.
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")
set(CMAKE_CXX_FLAGS_FAST "-O0")

find_program(NL_CCACHE ccache)
if(NL_CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/cmake/cached_compile ${CMAKE_SOURCE_DIR})
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()
find_program(NL_MOLD mold)
if(NL_MOLD)
  set(CMAKE_LINKER_TYPE MOLD)
endif()

# A group of files takes GCC up to 1.5 GB. More compilers than cores would only take more memory.
cmake_host_system_information(RESULT nl_cores QUERY NUMBER_OF_LOGICAL_CORES)
set_property(GLOBAL PROPERTY JOB_POOLS compile=${nl_cores})
set(CMAKE_JOB_POOL_COMPILE compile)
# GCC's own garbage collector waits until it has 800 MB, which saves a twentieth of the time.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=800000>)

# Everything ends in a program. As code for a shared library (-fPIC), no function with a public name could be inlined.
add_compile_options(-fPIE)
add_compile_options(-ffp-contract=off -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}=.)
# The agent runs as root and parses what the network sends it, so a memory error must stop the process instead of corrupting it.
add_compile_options(-fstack-protector-strong -fstack-clash-protection
  $<IF:$<STREQUAL:${CMAKE_SYSTEM_PROCESSOR},aarch64>,-mbranch-protection=standard$<SEMICOLON>-fsigned-char,-fcf-protection=full>)
# The sanitizers replace the functions that _FORTIFY_SOURCE would call, and it has no effect without optimization.
if(NOT NL_SANITIZE)
  add_compile_definitions($<$<CONFIG:Release>:_FORTIFY_SOURCE=2>)
endif()
add_compile_definitions(_GLIBCXX_ASSERTIONS)
# A libstdc++ that was configured for an old glibc, as conda-forge's is, times its waits by the wall clock. Setting the clock back would prolong them.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1 _GLIBCXX_USE_PTHREAD_MUTEX_CLOCKLOCK=1 _GLIBCXX_USE_PTHREAD_RWLOCK_CLOCKLOCK=1)
add_link_options(LINKER:-z,relro,-z,now LINKER:--build-id)
# Unlike Debian's GCC, Clang lists every library. The loader searches them in turn for each symbol, which makes every start a half longer.
add_link_options($<$<CONFIG:Fast>:LINKER:--as-needed>)
if(NL_SANITIZE)
  add_compile_options(-fsanitize=${NL_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${NL_SANITIZE})
endif()
if(NL_SANITIZE MATCHES address AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  # UBSan's checks of every pointer double the compile time, and AddressSanitizer reports the invalid accesses among them.
  add_compile_options(-fno-sanitize=null,alignment,vptr,function,pointer-overflow -fsanitize-address-outline-instrumentation)
  set(NL_LIBFUZZER ON)
endif()

# These limits apply to each test program or file. Instrumented code is about ten times slower.
set(NL_UNIT_TIMEOUT 1500)
set(NL_E2E_TIMEOUT 900)
# So are the long forms of the tests.
if(NL_SANITIZE OR DEFINED ENV{NL_LONG})
  math(EXPR NL_UNIT_TIMEOUT "${NL_UNIT_TIMEOUT} * 10")
  math(EXPR NL_E2E_TIMEOUT "${NL_E2E_TIMEOUT} * 10")
endif()
# Two slots are rarely free at once. Unless the unit tests that need them start first, they end the quick suite alone and leave the cores idle.
set(NL_TWO_SLOTS_COST 0)
if(CMAKE_BUILD_TYPE STREQUAL Fast)
  set(NL_TWO_SLOTS_COST 1300)
endif()

enable_testing()
list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(NlModule)
include(NlTemplates)
include(NlIncludes)
include(NlFast)
include(NlArchives)

find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(GTest REQUIRED)
include(GoogleTest)

# What ./test builds without a mode: everything except the simulator and the benchmarks.
add_custom_target(quick_suite)
add_dependencies(quick_suite check_includes)

add_subdirectory(src)
if(NOT NL_PURE_ONLY)
  foreach(dir tests tests/fuzz bench ui)
    if(EXISTS ${CMAKE_SOURCE_DIR}/${dir}/CMakeLists.txt)
      add_subdirectory(${dir})
    endif()
  endforeach()
  add_dependencies(quick_suite nomad-lite fuzz)
  include(NlInstall)
  include(NlStatic)
endif()

find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
nl_module(io_http os DEPS base request LIBS OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB Threads::Threads TEST_DEPS io)
# One warning less: Boost's headers are not ours to mend.
if(TARGET nl_io_http)
  target_compile_definitions(nl_io_http PRIVATE BOOST_ASIO_NO_DEPRECATED BOOST_ASIO_DISABLE_BOOST_COROUTINE)
endif()

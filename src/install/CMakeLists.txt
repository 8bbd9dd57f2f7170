nl_module(install os BRIEF_OPTIMISING DEPS base wire slurm api io supervisor drivers agent)

# `install` writes the same service and monitoring files as the packages hold.
set(unit_file ${CMAKE_SOURCE_DIR}/packaging/nomad-lite.service.in)
set(tasks_unit_file ${CMAKE_SOURCE_DIR}/packaging/nomad-lite-tasks.service.in)
set(script_file ${CMAKE_SOURCE_DIR}/packaging/nomad-lite.openrc.in)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${unit_file} ${tasks_unit_file} ${script_file})
file(READ ${unit_file} unit_text)
file(READ ${tasks_unit_file} tasks_unit_text)
file(READ ${script_file} script_text)
foreach(name prometheus.yml alerts.yml grafana-dashboard.json)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/packaging/monitoring/${name})
  file(READ ${CMAKE_SOURCE_DIR}/packaging/monitoring/${name} ${name})
endforeach()
set(service_files ${CMAKE_CURRENT_BINARY_DIR}/service_files.cc)
file(CONFIGURE OUTPUT ${service_files} @ONLY CONTENT [[namespace nl::install {
extern const char* const kSystemdUnit = R"END(@unit_text@)END";
extern const char* const kSystemdTasksUnit = R"END(@tasks_unit_text@)END";
extern const char* const kOpenRcScript = R"END(@script_text@)END";
extern const char* const kPrometheusConfig = R"END(@prometheus.yml@)END";
extern const char* const kPrometheusAlerts = R"END(@alerts.yml@)END";
extern const char* const kGrafanaDashboard = R"END(@grafana-dashboard.json@)END";
}
]])
target_sources(nl_install PRIVATE ${service_files})
set_source_files_properties(${service_files} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

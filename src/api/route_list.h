#pragma once
// The files of routes, each by the function that gives its rows, in the order of matching: a row
// that takes any rest of a path (`/v1/job/{id*}`) stands behind those that take a certain one.
// Included by routes.cc alone, so that a new file of routes leaves the others as they are.

#define NL_ROUTE_FILES(ROWS)      \
    ROWS(exec_routes)             \
    ROWS(agent_control_routes)    \
    ROWS(node_metadata_routes)    \
    ROWS(node_identity_routes)    \
    ROWS(eval_delete_routes)      \
    ROWS(job_parse_routes)        \
    ROWS(job_plan_routes)         \
    ROWS(region_job_routes)       \
    ROWS(verdict_routes)          \
    ROWS(cluster_usage_routes)    \
    ROWS(explain_routes)          \
    ROWS(object_explain_routes)   \
    ROWS(job_restart_routes)      \
    ROWS(job_step_routes)         \
    ROWS(output_routes)           \
    ROWS(job_write_routes)        \
    ROWS(job_status_routes)       \
    ROWS(job_run_routes)          \
    ROWS(job_log_routes)          \
    ROWS(kept_log_routes)         \
    ROWS(usage_routes)            \
    ROWS(job_routes)              \
    ROWS(namespace_routes)        \
    ROWS(image_routes)            \
    ROWS(node_routes)             \
    ROWS(node_usage_routes)       \
    ROWS(allocation_routes)       \
    ROWS(quota_routes)            \
    ROWS(sentinel_routes)         \
    ROWS(rights_routes)           \
    ROWS(acl_token_routes)        \
    ROWS(acl_policy_routes)       \
    ROWS(acl_method_routes)       \
    ROWS(acl_login_routes)        \
    ROWS(global_object_routes)    \
    ROWS(variable_routes)         \
    ROWS(keyring_routes)          \
    ROWS(invitation_routes)       \
    ROWS(ca_rotation_routes)      \
    ROWS(removed_machine_routes)  \
    ROWS(cluster_backup_routes)   \
    ROWS(client_routes)           \
    ROWS(agent_routes)            \
    ROWS(search_routes)           \
    ROWS(operator_routes)         \
    ROWS(network_routes)          \
    ROWS(rebalance_routes)        \
    ROWS(publishing_routes)       \
    ROWS(cluster_settings_routes) \
    ROWS(notification_routes)     \
    ROWS(service_routes)          \
    ROWS(service_instance_routes) \
    ROWS(backup_routes)           \
    ROWS(backup_task_routes)      \
    ROWS(backup_key_routes)       \
    ROWS(operation_routes)        \
    ROWS(host_volume_routes)      \
    ROWS(volume_routes)           \
    ROWS(scaling_routes)          \
    ROWS(csi_volume_routes)       \
    ROWS(event_routes)            \
    ROWS(dashboard_routes)

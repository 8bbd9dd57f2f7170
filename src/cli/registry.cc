// The files that have commands. They are called by name because a linker drops what nobody calls
// from a static library; their order says nothing about the order of help pages.
#include "cli/command.h"

/// Declares a file's function and calls it.
#define NL_COMMANDS(add_commands) \
    void add_commands(Registry&); \
    add_commands(registry)

namespace nl::cli {

Registry make_registry() {
    Registry registry;
    NL_COMMANDS(add_completion_commands);
    NL_COMMANDS(add_man_page_commands);
    NL_COMMANDS(add_version_commands);

    // acl/
    NL_COMMANDS(add_acl_auth_commands);
    NL_COMMANDS(add_acl_policy_commands);
    NL_COMMANDS(add_acl_token_commands);
    NL_COMMANDS(add_login_commands);
    NL_COMMANDS(add_sentinel_commands);
    NL_COMMANDS(add_user_commands);
    NL_COMMANDS(add_user_limits_commands);
    NL_COMMANDS(add_user_settings_commands);
    NL_COMMANDS(add_user_trust_commands);

    // agent/
    NL_COMMANDS(add_agent_commands);
    NL_COMMANDS(add_bench_nodes_commands);
    NL_COMMANDS(add_config_validate_commands);
    NL_COMMANDS(add_setup_commands);
    NL_COMMANDS(add_setup_vault_commands);
    NL_COMMANDS(add_tls_commands);

    // alloc/
    NL_COMMANDS(add_alloc_change_commands);
    NL_COMMANDS(add_alloc_exec_commands);
    NL_COMMANDS(add_alloc_fs_commands);
    NL_COMMANDS(add_alloc_logs_commands);
    NL_COMMANDS(add_alloc_status_commands);
    NL_COMMANDS(add_log_list_commands);

    // backup/
    NL_COMMANDS(add_backup_commands);
    NL_COMMANDS(add_backup_key_commands);
    NL_COMMANDS(add_backup_task_commands);
    NL_COMMANDS(add_cluster_backup_commands);

    // cluster/
    NL_COMMANDS(add_cluster_commands);
    NL_COMMANDS(add_cluster_invite_commands);
    NL_COMMANDS(add_network_commands);
    NL_COMMANDS(add_cluster_rebalance_commands);
    NL_COMMANDS(add_cluster_settings_commands);
    NL_COMMANDS(add_deployment_commands);
    NL_COMMANDS(add_enterprise_commands);
    NL_COMMANDS(add_eval_commands);
    NL_COMMANDS(add_explain_commands);
    NL_COMMANDS(add_namespace_commands);
    NL_COMMANDS(add_ui_commands);
    NL_COMMANDS(add_quota_commands);
    NL_COMMANDS(add_rotate_ca_commands);
    NL_COMMANDS(add_scaling_status_commands);
    NL_COMMANDS(add_server_commands);
    NL_COMMANDS(add_service_commands);
    NL_COMMANDS(add_status_commands);

    // install/
    NL_COMMANDS(add_cluster_upgrade_command);
    NL_COMMANDS(add_doctor_command);
    NL_COMMANDS(add_install_commands);
    NL_COMMANDS(add_server_recover_commands);

    // deploy/
    NL_COMMANDS(add_deploy_commands);
    NL_COMMANDS(add_job_run_once_commands);

    // job/
    NL_COMMANDS(add_fmt_commands);
    NL_COMMANDS(add_job_change_commands);
    NL_COMMANDS(add_job_help_commands);
    NL_COMMANDS(add_job_import_compose_commands);
    NL_COMMANDS(add_job_init_commands);
    NL_COMMANDS(add_job_plan_commands);
    NL_COMMANDS(add_job_read_commands);
    NL_COMMANDS(add_job_restart_commands);
    NL_COMMANDS(add_job_rollback_commands);
    NL_COMMANDS(add_job_run_commands);
    NL_COMMANDS(add_job_status_commands);
    NL_COMMANDS(add_job_stop_commands);
    NL_COMMANDS(add_job_tag_commands);

    // node/
    NL_COMMANDS(add_node_change_commands);
    NL_COMMANDS(add_node_identity_commands);
    NL_COMMANDS(add_node_meta_commands);
    NL_COMMANDS(add_node_pool_commands);
    NL_COMMANDS(add_node_remove_commands);
    NL_COMMANDS(add_node_status_commands);

    // operator/
    NL_COMMANDS(add_keyring_commands);
    NL_COMMANDS(add_operator_commands);
    NL_COMMANDS(add_operator_api_commands);
    NL_COMMANDS(add_operator_audit_commands);
    NL_COMMANDS(add_operator_autopilot_commands);
    NL_COMMANDS(add_operator_debug_commands);
    NL_COMMANDS(add_operator_import_commands);
    NL_COMMANDS(add_operator_notify_commands);
    NL_COMMANDS(add_operator_publishing_commands);
    NL_COMMANDS(add_operator_rebalance_commands);
    NL_COMMANDS(add_operator_store_commands);

    // runs/
    NL_COMMANDS(add_job_backfill_commands);
    NL_COMMANDS(add_job_cancel_commands);
    NL_COMMANDS(add_job_items_commands);
    NL_COMMANDS(add_job_logs_commands);
    NL_COMMANDS(add_job_outputs_commands);
    NL_COMMANDS(add_job_runs_commands);
    NL_COMMANDS(add_queue_commands);

    // slurm/
    NL_COMMANDS(add_slurm_commands);

    // snapshot/
    NL_COMMANDS(add_data_file_commands);
    NL_COMMANDS(add_operator_snapshot_commands);
    NL_COMMANDS(add_operator_snapshot_state_commands);
    NL_COMMANDS(add_snapshot_agent_commands);

    // submit/
    NL_COMMANDS(add_job_wait_commands);

    // top/
    NL_COMMANDS(add_job_usage_commands);
    NL_COMMANDS(add_top_commands);

    // var/
    NL_COMMANDS(add_var_commands);
    NL_COMMANDS(add_var_put_commands);

    // volume/
    NL_COMMANDS(add_volume_commands);
    NL_COMMANDS(add_volume_snapshot_commands);
    NL_COMMANDS(add_volume_write_commands);
    NL_COMMANDS(add_volume_move_commands);

    // batch_queue/: after job/, to whose `job status` it adds a form
    NL_COMMANDS(add_batch_queue_commands);
    NL_COMMANDS(add_job_list_commands);
    NL_COMMANDS(add_job_submit_commands);

    // everyday/: last, because they take the flags of the commands for which they stand
    NL_COMMANDS(add_change_commands);
    NL_COMMANDS(add_copy_files_command);
    NL_COMMANDS(add_down_command);
    NL_COMMANDS(add_refresh_command);
    NL_COMMANDS(add_rotate_password_command);
    NL_COMMANDS(add_instance_commands);
    NL_COMMANDS(add_job_switch_commands);
    NL_COMMANDS(add_port_forward_command);
    NL_COMMANDS(add_ps_command);
    return registry;
}

}  // namespace nl::cli

"""A proxy's check fails while its backend is deployed, which is a problem only if it goes on afterwards."""
import pytest
from harness import Cluster, until
from observability.test_notifications import Webhook, webhook
from verdicts.faults import Drill


# Only the first 20 jobs get their messages at once, so these tests cannot share a cluster with the other faults.
@pytest.fixture(scope="module")
def drill():
    with Webhook().listen() as hook, Cluster() as cluster, Drill(cluster, server=webhook(hook.port)) as made:
        made.hook = hook
        yield made


@pytest.mark.parametrize("job", ["recovers", "stays-broken"])
def test_a_proxy_is_judged_only_after_the_deployment_of_its_backend(drill, job):
    def deploy(version, answer):
        app, proxy = (drill.served(*one).split('group "g" {')[1].rpartition("}")[0] for one in ((f"{job}-{version}", answer), (f"{job}-proxy", "200")))
        drill.run(f'job "{job}" {{\ngroup "app" {{{app}group "proxy" {{\nafter = ["app"]{proxy}}}\n')

    def answer_as_proxy(status):
        drill.answer(f"{job}-proxy", str(status))
        (proxy,) = [one["ID"] for one in drill.api.get(f"/v1/job/{job}/allocations") if one["TaskGroup"] == "proxy"]
        until(f"the check to get {status}", lambda: [one["StatusCode"] for one in drill.api.get(f"/v1/client/allocation/{proxy}/checks").values()] == [status])

    def notices(name):
        return [notice for one in drill.hook.about(kind="job-unhealthy") for notice in one["notices"] if notice["job"] == name]

    def deployment(version):
        latest = drill.api.get(f"/v1/job/{job}/deployment")
        return latest if latest and latest["JobVersion"] == version else {}

    later = f"after-{job}"
    deploy(0, "200")
    drill.run(drill.served(later))
    try:
        until("both to be healthy", lambda: deployment(0).get("Status") == "successful" and drill.api.get(f"/v1/job/{later}/verdict")["Word"] == "healthy")
        # The second failure follows the first within the time for which they count as one.
        for version in (1, 2):
            deploy(version, "503")
            until("the new backend", lambda version=version: deployment(version) and deployment(version)["TaskGroups"]["app"]["PlacedAllocs"])
            answer_as_proxy(502)
            if version == 2:
                # Notices are sent in the order of their events.
                drill.answer(later, "500")
                until("the later notice", lambda: notices(later))
                assert not notices(job) and drill.api.get(f"/v1/job/{job}/verdict")["Word"] == "updating"
            stays_broken = (job, version) == ("stays-broken", 2)
            answer_as_proxy(502 if stays_broken else 200)
            drill.answer(f"{job}-{version}", "200")
            if stays_broken:
                until("the notice of the proxy", lambda: notices(job))
            else:
                until("the deployment", lambda version=version: deployment(version)["Status"] == "successful")
                assert drill.api.get(f"/v1/job/{job}/verdict")["Word"] == "healthy" and not notices(job)
    finally:
        for name in (job, later):
            drill.api.delete(f"/v1/job/{name}?purge=true")

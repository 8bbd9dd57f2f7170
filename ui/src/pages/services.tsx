// The service list, and the instances of one service.

import { useServices } from '../data/services';
import { href, namespace } from '../location';
import { statusOf } from '../logic/status';
import { Page, Problem } from '../parts/page';
import { Empty, StatusText } from '../parts/small';
import { Table } from '../parts/table';
import { type Place, to } from '../router';
import { Filter, filterRows, TruncationNote } from './shared/filter';
import { isPublished, PublishedAt, ServiceDetails, serviceColumns } from './shared/services';

export default function ServicesPage({ place }: { place: Place }) {
  const list = useServices(place.namespace ?? namespace.value);
  const { rows, error } = list;
  if (place.id) {
    const service = rows?.find((one) => one.name === place.id);
    if (!service) {
      return (
        <Page title={place.id}>
          {rows ? (
            <Empty title={`No instance of ${place.id} is registered`}>
              <p>The service appears here when a task that provides it is running.</p>
              <a href={href('/ui/services')}>All services</a>
            </Empty>
          ) : (
            <Problem error={error} what="services" />
          )}
        </Page>
      );
    }
    return (
      <Page
        title={service.name}
        below={
          <>
            <StatusText status={statusOf(service)} />
            {service.namespace !== 'default' && <span>namespace {service.namespace}</span>}
            {isPublished(service) && (
              <span>
                published at <PublishedAt tags={service.tags} />
              </span>
            )}
            <a href={href('/ui/services')}>All services</a>
          </>
        }
      >
        <ServiceDetails service={service} />
      </Page>
    );
  }
  const shown = filterRows(rows ?? [], (one) => [one.name, one.tags, one.jobs, statusOf(one).word]);
  const linkOf = to.service;
  return (
    <Page title="Services">
      {!rows ? (
        <Problem error={error} what="services" />
      ) : rows.length === 0 ? (
        <Empty title="No services yet">
          <p>
            A <code>service</code> block with <code>provider = "nomad"</code> in a job registers its tasks under a name
            and checks their health.
          </p>
        </Empty>
      ) : (
        <>
          <Table
            name="services"
            label="Services"
            columns={serviceColumns((one) => linkOf(one.name, one.namespace), true, rows.some(isPublished))}
            rows={shown}
            keyOf={(one) => `${one.name}@${one.namespace}`}
            linkOf={(one) => linkOf(one.name, one.namespace)}
            sort="name"
            tools={
              <Filter noun="service" placeholder="Name, tag, job, status" shown={shown.length} all={rows.length} />
            }
          />
          <TruncationNote list={list} noun="instance" which="first" only />
        </>
      )}
    </Page>
  );
}

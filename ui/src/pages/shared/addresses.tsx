// An allocation's addresses. HTTP ports open in a tab, and others are copied on click.
import type { AllocatedPortMapping } from '../../data/types';
import { copyText } from '../../parts/copy';
import './addresses.css';

const WEB = /^(https?|web|www|ui|admin|dashboard)$/i;

export function Addresses({ ports }: { ports: AllocatedPortMapping[] }) {
  return (
    <span class="addresses">
      {ports.map((one) => {
        const address = `${one.HostIP.includes(':') ? `[${one.HostIP}]` : one.HostIP}:${one.Value}`;
        return WEB.test(one.Label) ? (
          <a
            key={one.Label}
            class="mono"
            title={`Open port ${one.Label}`}
            target="_blank"
            rel="noopener"
            href={`${/^https$/i.test(one.Label) ? 'https' : 'http'}://${address}`}
          >
            {address}
          </a>
        ) : (
          <button
            key={one.Label}
            type="button"
            class="id mono"
            title={`Copy the address of port ${one.Label}`}
            onClick={() => copyText(address)}
          >
            {address}
          </button>
        );
      })}
    </span>
  );
}

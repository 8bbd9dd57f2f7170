// The icons in src/style/icons.svg. Screen readers ignore them, so each needs adjacent text or a label.

import type { Tone } from '../logic/status';
import address from '../style/icons.svg?url';

export type IconName =
  | 'overview'
  | 'jobs'
  | 'runs'
  | 'services'
  | 'activity'
  | 'variables'
  | 'storage'
  | 'nodes'
  | 'pools'
  | 'topology'
  | 'servers'
  | 'evaluations'
  | 'notifications'
  | 'access'
  | 'key'
  | 'quotas'
  | 'settings'
  | 'workflows'
  | 'search'
  | 'menu'
  | 'close'
  | 'more'
  | 'plus'
  | 'minus'
  | 'down'
  | 'right'
  | 'up'
  | 'copy'
  | 'logs'
  | 'terminal'
  | 'edit'
  | 'restart'
  | 'stop'
  | 'play'
  | 'pause'
  | 'file'
  | 'folder'
  | 'download'
  | 'wrap'
  | 'user'
  | 'columns'
  | 'external'
  | 'good'
  | 'busy'
  | 'wait'
  | 'bad'
  | 'off';

export function Icon({ name, class: more = '' }: { name: IconName; class?: string }) {
  return (
    <svg class={`icon ${more}`} aria-hidden="true" width="16" height="16">
      <use href={`${address}#${name}`} />
    </svg>
  );
}

export function StatusIcon({ tone }: { tone: Tone }) {
  return <Icon name={tone} class={`sign ${tone}`} />;
}

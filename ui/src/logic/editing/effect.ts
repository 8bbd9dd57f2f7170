// What a plan would do to the allocations of a group, in words.
import type { DesiredUpdates } from '../../data/types';
import { plural } from '../format';

type Counts = 'Ignore' | 'Place' | 'Migrate' | 'Stop' | 'InPlaceUpdate' | 'DestructiveUpdate' | 'Canary';

export function effectOf(one: Pick<DesiredUpdates, Counts>): string {
  const said = [
    one.Canary > 0 && `${plural(one.Canary, 'canary', 'canaries')} to start`,
    one.Place > 0 && `${one.Place} to start`,
    one.DestructiveUpdate > 0 && `${one.DestructiveUpdate} to replace`,
    one.InPlaceUpdate > 0 && `${one.InPlaceUpdate} to change in place`,
    one.Migrate > 0 && `${one.Migrate} to move`,
    one.Stop > 0 && `${one.Stop} to stop`,
    // An update begins with as many as it may replace at once: the servers count the others as left alone.
    one.Ignore > 0 && `${one.Ignore} ${one.DestructiveUpdate > 0 ? 'after that' : 'unchanged'}`,
  ];
  return said.filter(Boolean).join(', ') || 'nothing changes';
}

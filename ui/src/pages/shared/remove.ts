import { attempt } from '../../data/actions';
import { write } from '../../data/client';
import { go, guard } from '../../location';
import { ask } from '../../parts/dialog';

interface Removal {
  name: string;
  /** The consequences, for the confirmation dialog. */
  effect: string;
  url: string;
  /** The list to return to. */
  back: string;
  /** Requires the user to type the name. */
  typed?: boolean;
}

/** Confirms, deletes and returns to the list. On failure, it shows the error and stays on the page. */
export async function removeObject({ name, effect, url, back, typed }: Removal): Promise<void> {
  const reply = await ask({
    title: `Delete ${name}?`,
    effect,
    action: 'Delete',
    danger: true,
    ...(typed ? { typed: name } : {}),
  });
  if (reply && (await attempt(`Deleting ${name}`, `${name} was deleted`, () => write(url, { method: 'DELETE' })))) {
    guard.value = undefined;
    go(back);
  }
}

import { Section } from '../../parts/page';
import { Action } from '../../parts/small';
import './conflict.css';

interface ConflictProps {
  noun: string;
  mine: Record<string, string>;
  /** Undefined if the object was deleted. */
  stored: Record<string, string> | undefined;
  takeMine: () => Promise<unknown>;
  takeTheirs: () => void;
  back: () => void;
}

/** Shows both versions after a write conflict, so that the user can choose one. */
export function Conflict({ noun, mine, stored, takeMine, takeTheirs, back }: ConflictProps) {
  const theirs = stored ?? {};
  const deleted = !stored;
  const names = [...new Set([...Object.keys(theirs), ...Object.keys(mine)])].sort();
  const column = (title: string, values: Record<string, string>, against: Record<string, string>) => (
    <section aria-label={title}>
      <h3>{title}</h3>
      <table class="items">
        <tbody>
          {names.map((name) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>
                {values[name] === undefined ? <span class="dim">not set</span> : <pre>{values[name]}</pre>}{' '}
                {values[name] !== against[name] && <span class="wait-word">differs</span>}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
  return (
    <Section title={`Another user has ${deleted ? 'deleted' : 'changed'} this ${noun} since you opened it`}>
      <div class="versions-beside">
        {!deleted && column('Stored version', theirs, mine)}
        {column('Your unsaved version', mine, deleted ? mine : theirs)}
      </div>
      <div class="row">
        <Action kind="main" onClick={takeMine}>
          {deleted ? 'Create it again' : 'Overwrite with mine'}
        </Action>
        <Action onClick={takeTheirs}>{deleted ? 'Leave it deleted' : 'Keep theirs'}</Action>
        <Action onClick={back}>Continue editing</Action>
      </div>
    </Section>
  );
}

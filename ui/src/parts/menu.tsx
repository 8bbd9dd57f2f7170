// A dropdown menu. It uses a native popover, so Escape or an outside click closes it.
import { type ComponentChildren, Fragment } from 'preact';
import { useId, useRef } from 'preact/hooks';
import { Icon, type IconName } from './icon';
import './menu.css';
import { showError } from './notice';

export interface MenuItem {
  text: string;
  icon?: IconName;
  href?: string;
  /** A rejected promise is shown. */
  onClick?: () => unknown;
  danger?: boolean;
  /** The missing capability, which disables the item. */
  denied?: string;
  /** The state of a toggle item. */
  checked?: boolean;
  /** Draws a separator above the item. */
  apart?: boolean;
}

interface MenuProps {
  /** The button's text. Without it, the button shows only the icon, and screen readers use `label`. */
  text?: ComponentChildren;
  label: string;
  icon?: IconName;
  items: MenuItem[];
  kind?: string;
  /** Keeps the menu open for multiple selections. */
  several?: boolean;
}

const EDGE = 8;

export function Menu({ text, label, icon, items, kind = '', several = false }: MenuProps) {
  const id = useId();
  const button = useRef<HTMLButtonElement>(null);
  const list = useRef<HTMLDivElement>(null);
  const place = () => {
    const from = button.current?.getBoundingClientRect();
    const box = list.current;
    if (!from || !box) {
      return;
    }
    const left = Math.min(from.left, innerWidth - box.offsetWidth - EDGE);
    const below = from.bottom + 4;
    const top = below + box.offsetHeight > innerHeight - EDGE ? Math.max(EDGE, from.top - box.offsetHeight - 4) : below;
    box.style.left = `${Math.max(EDGE, left)}px`;
    box.style.top = `${top}px`;
    box.querySelector<HTMLElement>('a, button')?.focus();
  };
  const move = (event: KeyboardEvent) => {
    const all = [...(list.current?.querySelectorAll<HTMLElement>('a, button') ?? [])];
    const at = all.indexOf(document.activeElement as HTMLElement);
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      all[(at + step + all.length) % all.length]?.focus();
    }
  };
  return (
    <>
      <button
        ref={button}
        type="button"
        class={`button ${kind}`}
        popoverTarget={id}
        aria-label={text ? undefined : label}
        title={label}
      >
        {icon && <Icon name={icon} />}
        {text}
        {text && <Icon name="down" class="arrow" />}
      </button>
      <div
        id={id}
        ref={list}
        popover="auto"
        role="group"
        aria-label={label}
        class="menu"
        onKeyDown={move}
        onToggle={(event) => {
          if ((event as ToggleEvent).newState === 'open') {
            place();
          }
        }}
      >
        {items.map((one) => (
          <Fragment key={one.text}>
            {one.apart && <hr />}
            <Item item={one} stays={several} close={() => list.current?.hidePopover()} />
          </Fragment>
        ))}
      </div>
    </>
  );
}

function Item({ item, stays, close }: { item: MenuItem; stays: boolean; close: () => void }) {
  const classes = `menu-item ${item.danger ? 'danger' : ''}`;
  const inside = (
    <>
      {item.checked === undefined ? (
        item.icon && <Icon name={item.icon} />
      ) : (
        <span class="tick">{item.checked ? '✓' : ''}</span>
      )}
      {item.text}
      {item.denied && <small>needs {item.denied}</small>}
    </>
  );
  if (item.href && !item.denied) {
    return (
      <a class={classes} href={item.href} onClick={close}>
        {inside}
      </a>
    );
  }
  return (
    <button
      type="button"
      class={classes}
      aria-disabled={item.denied ? 'true' : undefined}
      aria-pressed={item.checked}
      onClick={() => {
        if (item.denied) {
          return;
        }
        if (!stays) {
          close();
        }
        Promise.resolve(item.onClick?.()).catch(showError);
      }}
    >
      {inside}
    </button>
  );
}

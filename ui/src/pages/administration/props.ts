// What the administration page passes to the page of each kind of object.
export interface AdministrationProps {
  /** The object's ID, "" for the list, or `new` for the creation form. */
  id: string;
}

// Forms of import that Vite knows and its own types don't.
declare module '*?sharedworker&url' {
  const address: string;
  export default address;
}

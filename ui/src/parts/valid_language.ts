// Import this before uPlot, which fails to load unless the browser's language is a valid tag. In the C locale, Chromium
// reports "en-US@posix".
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, 'language', { value: 'en-US' });
}

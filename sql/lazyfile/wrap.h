// Lazy files have this mode, so that reads of most other files need no call into Go.
#define LAZY_MODE 0500

// Results of lazyRead.
#define LAZY_FAILED -1
#define LAZY_UNKNOWN -2

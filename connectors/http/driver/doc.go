// Package driver implements the http connector: answers of a server as a source.
//
// There is one split, which one subtask owns; a goroutine of it waits for the next time
// to read, asks, and queues the answer. An answer cannot be asked for twice, so what a
// checkpoint finds half handed out lies in the position, and no row is missing or doubled
// after a restart. Pages that follow are in the position by their address.
//
// Concurrency: a Reader belongs to its subtask's turn; what its goroutine shares with it
// is behind a mutex. Durability: positions are in the checkpoint.
//
// # Where an HTTP poll ends
//
// A poll ends when there is no next page, and in these cases:
//
//   - more finds false, or the offset reaches total. A response in which the path finds nothing is an error.
//   - A page names itself as the next page, and it has no items or says "has_more": false.
//   - A numbered page has no items, or a numbered page after the first gets status 404 or 416. If the previous page
//     said "has_more": true, these statuses are errors.
//   - The server answers three page numbers in a row with the same items, which are emitted once, and has no other
//     answer 100 pages later. If it refuses that page, the source warns. If these are the first three pages, the job
//     fails, because the server probably ignores the parameter. With offset it always fails.
//
// A body that lacks the list of items is an empty page, such as {"kind": "list"}. The exceptions are a last page before
// any response has had items, and a body with another list, a sentence or an unsuccessful status that the last page with
// items did not have. Those are not pages unless you set items_optional. A message such as No more results also marks
// an empty page.
//
// A body is not a page if it has no items and reports an error in error, errors, ok, success or status, or says
// "has_more": true and next finds nothing. A body without items is also not a page if its code or status is an HTTP
// error status other than 404 or 416. Unless you set items_optional, neither is a null list beside a message with no
// sign of success, or a blank body after a numbered page that said "has_more": true.
//
// With a cursor in the body or with incremental, a response that has errors beside its data is not a page.
//
// An incremental cursor is sent in the notation of the records, and has these bounds:
//
//   - A time never advances past the start of the poll, by the server's Date header. A record from the future or an
//     update during the poll therefore hides no other record. Times without a zone are taken as UTC.
//   - A number that looks like a Unix time, in seconds or a finer unit, does not advance into the future either. If
//     more than 10,000 records are ahead of the clock, the numbers are taken for IDs.
package driver

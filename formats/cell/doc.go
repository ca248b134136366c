// Package cell reads the text of a table's cell as a number, a time or a truth
// value, in the spellings that people, databases and spreadsheets use, and finds
// out from a column's cells which of them it uses. A Parser appends such values to columns.
//
// What can be read in two ways (1,234 or 03/04/2026) is read by what the column or
// an option tells, and refused where neither does: nothing is guessed.
//
//	numbers   1234.5 -1.2e3 +7; thousands as 1,234.5, 1.234,5, 1 234,5 or 1'234.5
//	times     2026-01-31T12:00:00Z, with a space for the T, without seconds, with a
//	          fraction, +01:00 or +0100; without a zone it is UTC; 31.01.2026,
//	          31/01/2026 and 1/31/2026 1:05 PM by the column's order, 31 Jan 2026
//	booleans  true and false in any letter case, yes and no, and the words that
//	          spreadsheets write for them in other languages
//
// Concurrency: a Style is a value; an Evidence belongs to its user. Durability:
// none.
package cell

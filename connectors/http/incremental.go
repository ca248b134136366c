package http

import "strconv"

// An Increment says how a source asks only for records that are new or have changed.
type Increment struct {
	Cursor    string // the JSONPath, within a record, of a time or number that grows with each change
	Parameter string // the query parameter that gets the cursor, or its JSONPath in the request body
	Template  string // the text that is sent, in which {cursor} stands for the cursor; optional
	Start     string // the cursor of the first poll; optional
	Lookback  string // a duration or number by which polls overlap; optional
	ID        string // the JSONPath of a record's ID, if records are not to be compared by content
	Ascending bool   // the server sorts by the cursor, which then takes the place of offsets and page numbers
}

// Incremental keeps a cursor from the records in the checkpoint, and sends it with the next poll. Option cursor, and
// those that begin with cursor_.
func Incremental(by Increment) SourceOption {
	return func(d *declaration) {
		d.text("cursor", "the path of the incremental cursor", by.Cursor)
		for name, value := range map[string]string{"parameter": by.Parameter, "template": by.Template, "start": by.Start, "lookback": by.Lookback, "id": by.ID} {
			if value != "" {
				d.options["cursor_"+name] = value
			}
		}
		d.options["cursor_ascending"] = strconv.FormatBool(by.Ascending)
	}
}

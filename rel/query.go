package rel

// A RowQuery is the SQL statement that a Lookup runs for each row. Lookup.Add has one variant column for its result.
type RowQuery struct {
	Database   string // the name of a connector
	Connection string
	SQL        string
	Parameters []string // the columns whose values are bound, in order
	MaxBytes   int64    // of a result as JSON
}

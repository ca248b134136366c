package plan

// A RowQuery is the SQL statement that a Lookup runs for each row. Lookup.Add has one variant column for its result.
type RowQuery struct {
	Database   string   `plan:"Database"` // the name of a connector
	Connection string   `plan:"Connection"`
	SQL        string   `plan:"SQL"`
	Parameters []string `plan:"Parameters"` // the columns whose values are bound, in order
	MaxBytes   int64    `plan:"MaxBytes"`   // of a result as JSON
}

package dialect

// Settings are the settings of a session or a job that change what an expression means. The zero value is ANSI mode in
// UTC. The binder writes their effect into the expression, so nothing after it needs them.
type Settings struct {
	// NonANSI is spark.sql.ansi.enabled = false: integers wrap around, and an invalid cast is null.
	NonANSI bool
	// Zone is the session time zone: a name such as Europe/Oslo, an offset such as +05:30, or empty for UTC.
	Zone string
}

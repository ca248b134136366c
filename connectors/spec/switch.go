package spec

// While an INSERT switches to another query, its job has a sink without output, whose progress tells the job manager
// when to take the next step. These are its stored options.
const (
	// SwitchOption has the name of the INSERT's table.
	SwitchOption = "switches"
	// RecallOption marks the sink of an earlier query, and has the name of its node.
	RecallOption = "recalls"
	// CarryOption says that nodes before it take over the state of others.
	CarryOption = "carries"
	// WatermarkOfOption names the sink whose watermark it has to reach.
	WatermarkOfOption = "watermark_of"
)

// DroppedOption is a stored option with a JSON array of columns, which a sink removes from each row that it rewrites.
const DroppedOption = "dropped_columns"

// VersionOption is the stored option by which a Versioned source reads the rows of one version, and ends.
const VersionOption = "version"

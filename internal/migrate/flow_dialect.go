package migrate

// Up to 0.5.0, a flow without a dialect had one of its own, and its stored text does not name it. Every later text has
// a dialect, in the file or in the defaults that are attached to it.

// FlowKeepsOwnDialect reports whether a stored flow has that dialect, given the one that its text or its defaults name.
// Such a flow keeps its values, its types and the plans of its queries until its file is submitted again.
func FlowKeepsOwnDialect(named string) bool { return named == "" || named == "flow" }

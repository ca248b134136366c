package plan

// ViewSeed is Seed for the rows of a view of the same job that only appends. Beside its input, it emits once the rows
// that the view's table had when the node was added. The columns of its input are some of the table's.
type ViewSeed struct {
	Table string `plan:"Table"`
}

func (o ViewSeed) String() string { return "ViewSeed " + o.Table }
func (ViewSeed) arity() int       { return 1 }

func (ViewSeed) derive(n *Node) error {
	n.keepRows()
	return needMode(n.Inputs[0], "a view's seed", Append)
}

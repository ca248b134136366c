package sqlstate

import "github.com/weirstream/weir/deltalake/expr"

// GroupTails returns the tails of a stored group of an aggregate that needs one for each of its calls. Up to 0.4.0, a
// floating-point sum needed none.
func GroupTails(stored []expr.Tail, calls int) []expr.Tail {
	if len(stored) == 0 {
		return make([]expr.Tail, calls)
	}
	return stored
}

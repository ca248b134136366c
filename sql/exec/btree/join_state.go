package btree

// A JoinState is the left and the right rows of a key of a regular or range join.
type JoinState = joinState

// Stored: schemas have the name joinState and its exported fields. Never rename them.
type joinState struct{ Sides [2]SideState }

// A SideState is the rows of one input.
type SideState = sideState

// Stored: schemas have the name sideState and its exported fields. Never rename them.
type sideState struct {
	Rows   int64 // including those that are only counted, and not stored
	Stored Tree
}

// HeapBytes reports the memory that counts against the state budget.
func (s *JoinState) HeapBytes() int { return cap(s.Sides[0].Stored.Root) + cap(s.Sides[1].Stored.Root) }

// Empty reports whether the key has no rows.
func (s *JoinState) Empty() bool {
	l, r := &s.Sides[0], &s.Sides[1]
	return l.Rows == 0 && r.Rows == 0 && l.Stored.Empty() && r.Stored.Empty()
}

package book

// ForgetNodes makes the running tasks count as lost, for a state that was restored from a backup. A node
// of the new cluster may have the same name as one of theirs, and would start such a try a second time.
func (b *Book) ForgetNodes() {
	b.mu.Lock()
	defer b.mu.Unlock()
	lose := func(try *Task) {
		if try.Phase == Running && try.Node != "" {
			try.Node += " (before the recovery)"
		}
	}
	for _, r := range b.s.calling {
		lose(&r.PendingCallback().Process)
	}
	for _, r := range b.s.live {
		for _, t := range r.Tasks {
			for _, try := range append([]*Task{t}, t.Items...) {
				lose(try)
			}
		}
	}
}

package dataflow

import "strings"

// Nearest returns the known name that is most likely meant, whatever letters' case, and the first of equals: the one
// with the fewest slips, or one of which name is a part, or that is a part of name. It returns "" where that would be
// a guess: two thirds of a name are as they should be.
func Nearest(name string, known []string) (best string) {
	name = strings.ToLower(name)
	least := len(name) + 1<<10
	for _, k := range known {
		other := strings.ToLower(k)
		d, shorter := slips(name, other), min(len(name), len(k))
		part := shorter > 2 && (strings.Contains(name, other) || strings.Contains(other, name))
		if d < least && shorter > 0 && (part || d <= max(1, max(len(name), len(k))/3)) {
			best, least = k, d
		}
	}
	return best
}

// Misspelled is a strict Nearest, for names that may be correct in another system. It returns the known name of
// which name is a likely typo, or "": the two begin alike and differ in one letter, or in two if they are long.
// Names of fewer than four letters are never taken for typos.
func Misspelled(name string, known []string) (best string) {
	if len(name) < 4 {
		return ""
	}
	name = strings.ToLower(name)
	least := 2
	if len(name) >= 10 {
		least = 3
	}
	for _, k := range known {
		other := strings.ToLower(k)
		if d := slips(name, other); d < least && strings.HasPrefix(other, name[:1]) {
			best, least = k, d
		}
	}
	return best
}

// slips counts what makes b of a: letters that are missing, too many or others, and neighbours that changed places.
func slips(a, b string) int {
	before, row := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := make([]int, len(b)+1)
		next[0] = i + 1
		for j := range len(b) {
			if next[j+1] = row[j]; a[i] != b[j] {
				next[j+1] = 1 + min(row[j], row[j+1], next[j])
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], before[j-1]+1)
			}
		}
		before, row = row, next
	}
	return row[len(b)]
}

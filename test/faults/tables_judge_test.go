package faults

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A version is what delta-rs reads of one.
type version struct {
	Operation string
	IDs       []int64
}

// A lake has the versions of each table, by its folder.
type lake map[string][]version

// readLake fails the test unless delta-rs can read every version of every table.
func readLake(t *testing.T, python, dir string) lake {
	cmd := exec.Command(python, "testdata/read_lake.py", dir)
	cmd.Stderr = t.Output()
	var l lake
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &l)
	}
	if err != nil {
		t.Fatalf("delta-rs cannot read the lake: %v", err)
	}
	return l
}

// copies is the database of the tables that sources copy into.
const copies = "copies/"

// rows counts the rows of the shared tables by id, and adds those that a RESTORE or a blind REPLACE deleted. A blind
// REPLACE is known by its one row, which is new and has a negative id.
func (l lake) rows() (present map[int64]int, replaced map[int64]bool) {
	present, replaced = map[int64]int{}, map[int64]bool{}
	for folder, versions := range l {
		if strings.HasPrefix(folder, copies) {
			continue
		}
		for _, id := range versions[len(versions)-1].IDs {
			present[id]++
		}
		for i, v := range versions[1:] {
			before := versions[i].IDs
			if v.Operation == "RESTORE" || len(v.IDs) == 1 && v.IDs[0] < 0 && !slices.Contains(before, v.IDs[0]) {
				for _, id := range before {
					replaced[id] = replaced[id] || !slices.Contains(v.IDs, id)
				}
			}
		}
	}
	return present, replaced
}

// lost returns those of some rows that are nowhere, although no statement deleted them.
func (l lake) lost(ids []int64, deleted map[int64]bool) []int64 {
	present, replaced := l.rows()
	return slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return present[id] > 0 || replaced[id] || deleted[id] })
}

// doubled returns the rows that one table has twice, or that sinks or plain inserts wrote to two tables.
func (l lake) doubled() (ids []int64) {
	present, _ := l.rows()
	for _, id := range slices.Sorted(maps.Keys(present)) {
		if present[id] > 1 && id < contested {
			ids = append(ids, id)
		}
	}
	for folder, versions := range l {
		last := slices.Sorted(slices.Values(versions[len(versions)-1].IDs))
		for i := 1; i < len(last); i++ {
			if last[i] == last[i-1] && last[i] >= contested && !strings.HasPrefix(folder, copies) {
				ids = append(ids, last[i])
			}
		}
	}
	return ids
}

// ever returns all rows that a table has had.
func (l lake) ever(folder string) map[int64]bool {
	ids := map[int64]bool{}
	for _, v := range l[folder] {
		for _, id := range v.IDs {
			ids[id] = true
		}
	}
	return ids
}

// mixed complains of a copy whose rows are not all from one table.
func (l lake) mixed(copy string) string {
	for folder := range l {
		source := l.ever(folder)
		if !strings.HasPrefix(folder, copies) && !slices.ContainsFunc(slices.Collect(maps.Keys(l.ever(copy))), func(id int64) bool { return !source[id] }) {
			return ""
		}
	}
	return fmt.Sprintf("%s has rows of more than one table", copy)
}

// The negative control: the judge finds each kind of damage, and excuses only what statements deleted.
func TestJudge(t *testing.T) {
	l := lake{
		"a":        {{"WRITE", []int64{1, 2, 3}}, {"WRITE", []int64{1, 3}}, {"RESTORE", []int64{1}}, {"WRITE", []int64{1, 4, contested, contested}}},
		"_trash/b": {{"WRITE", []int64{5, 6}}, {"WRITE", []int64{-1}}, {"WRITE", []int64{-1, 4, 7}}, {"WRITE", []int64{-1, 4, 8, contested}}},
		"copies/x": {{"WRITE", []int64{1, 2, 2}}},
		"copies/y": {{"WRITE", []int64{1, 8}}},
	}
	if got := l.lost([]int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, map[int64]bool{10: true}); !slices.Equal(got, []int64{2, 7, 9}) {
		t.Errorf("lost %v", got)
	}
	if got := l.doubled(); !slices.Equal(got, []int64{4, contested}) {
		t.Errorf("doubled %v", got)
	}
	if l.mixed("copies/x") != "" || l.mixed("copies/y") == "" {
		t.Error("the judge does not tell a copy of one table from a copy of two")
	}
}

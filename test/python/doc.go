// Package python tests Python functions in SQL jobs, flows and batch SQL, and measures their speed.
package python

// Package projects tests the commands for projects with the built weir. It has no code of the product.
package projects

// Package node wires the parts of one enforcer together, starts them and stops them.
package node

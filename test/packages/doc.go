// Package packages installs the packages for Python and TypeScript into an empty project, and runs them against real enforcers.
package packages

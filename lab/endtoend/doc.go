// Package endtoend proves the whole product: a lab with a real FRR router, a
// cluster deployed by the product's own command line, and what an operator does
// with it and to it. It needs root.
package endtoend

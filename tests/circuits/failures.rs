//! Whose fault a failure is: that of the input, the circuit or the worker.

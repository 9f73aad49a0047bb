//! Tests of the crash models.

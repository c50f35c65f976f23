//! Entry points for the simulator's targets.

/// Defines a fuzz target whose inputs `cargo fuzz fmt` prints as steps.
#[macro_export]
macro_rules! explained_target {
    // Fills caches first, so that their coverage is not credited to an input.
    ($body:path) => {
        $crate::explained_target!($body, init: $body(&[]));
    };
    ($body:path, init: $init:expr) => {
        use libfuzzer_sys::arbitrary;

        struct Input<'a>(&'a [u8]);

        impl<'a> arbitrary::Arbitrary<'a> for Input<'a> {
            fn arbitrary(bytes: &mut arbitrary::Unstructured<'a>) -> arbitrary::Result<Self> {
                bytes.bytes(bytes.len()).map(Self)
            }

            fn arbitrary_take_rest(bytes: arbitrary::Unstructured<'a>) -> arbitrary::Result<Self> {
                Ok(Self(bytes.take_rest()))
            }
        }

        impl std::fmt::Debug for Input<'_> {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str(&$crate::simulated::explain($body, self.0))
            }
        }

        libfuzzer_sys::fuzz_target!(init: $init, |input: Input<'_>| $body(input.0));
    };
}

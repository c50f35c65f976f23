//! The differences between operating systems, and the remedy for each failure on each of them.
//! Nothing here calls the system, so all of it is tested on every platform.

pub(crate) mod adapters;
#[cfg(any(target_os = "linux", test))]
pub(crate) mod interval;
#[cfg(any(target_os = "linux", test))]
pub(crate) mod slots;

/// An operating system that btleplug supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Platform {
    Linux,
    MacOs,
    Windows,
}

/// A failure of the system's radio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    SwitchedOff,
    /// The adapter is neither on nor off: disabled, unsupported, resetting or not permitted.
    Unavailable,
    Denied,
    NotResponding,
    /// A call has failed for an unknown reason.
    Refused,
}

impl Platform {
    #[cfg(feature = "radio")]
    pub(crate) const CURRENT: Self = if cfg!(target_vendor = "apple") {
        Self::MacOs
    } else if cfg!(windows) {
        Self::Windows
    } else {
        Self::Linux
    };

    /// Returns the cause of `failure`, and its remedy on this system.
    pub(crate) fn explain(self, failure: Failure) -> String {
        let cause = match failure {
            Failure::SwitchedOff => "Bluetooth is switched off",
            Failure::Unavailable => "Bluetooth is disabled or unavailable",
            Failure::Denied => "this program may not use Bluetooth",
            Failure::NotResponding => "the Bluetooth service is not responding",
            Failure::Refused => "the Bluetooth service refused a request",
        };
        format!("{cause}; {}", self.remedy(failure))
    }

    /// Adds the cause and the remedy to an error of the Bluetooth service or of D-Bus, whose
    /// types btleplug erases.
    pub(crate) fn explain_error(self, error: &str) -> String {
        let has = |words: &[&str]| words.iter().any(|word| error.contains(word));
        let on_linux = |words: &[&str]| self == Self::Linux && has(words);
        let denials =
            ["AccessDenied", "NotAuthorized", "not allowed", "Rejected send", "ermission"];
        // Windows translates its messages, but not the code of E_ACCESSDENIED.
        let text = if has(&denials) || has(&["0x80070005"]) {
            self.explain(Failure::Denied)
        } else if on_linux(&["ServiceUnknown", "NameHasNoOwner", "not provided by any"]) {
            "the Bluetooth service is not running; start it with `systemctl start bluetooth`".into()
        } else if on_linux(&["socket", "FileNotFound", "NoServer", "Disconnected"]) {
            "the system bus is not running; start D-Bus".into()
        } else {
            self.explain(Failure::Refused)
        };
        format!("{text} ({error})")
    }

    const fn remedy(self, failure: Failure) -> &'static str {
        use Failure::{Denied, NotResponding, Refused, SwitchedOff, Unavailable};
        match (self, failure) {
            // A desktop's switch uses rfkill, under which BlueZ refuses to power an adapter.
            (Self::Linux, SwitchedOff | Unavailable) => {
                "switch it on in the system's settings, or run `rfkill unblock bluetooth` and \
                 `bluetoothctl power on`"
            }
            (Self::Linux, Denied) => "the user must be in the group `bluetooth`, and log in again",
            (Self::Linux, NotResponding | Refused) => {
                "restart it with `systemctl restart bluetooth`"
            }
            (Self::MacOs, SwitchedOff) => "switch it on in System Settings > Bluetooth",
            // CoreBluetooth is silent while macOS asks for the permission.
            (Self::MacOs, Denied | Unavailable | NotResponding) => {
                "allow your terminal in System Settings > Privacy & Security > Bluetooth, and \
                 restart this program"
            }
            (Self::MacOs, Refused) => "switch Bluetooth off and on in System Settings > Bluetooth",
            (Self::Windows, SwitchedOff) => "switch it on in Settings > Bluetooth & devices",
            (Self::Windows, Unavailable) => {
                "check the computer's wireless switch, and enable the adapter in Device Manager"
            }
            (Self::Windows, Denied) => "allow it in Settings > Privacy & security > Radios",
            (Self::Windows, NotResponding | Refused) => {
                "switch Bluetooth off and on in Settings > Bluetooth & devices"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Failure::{Denied, NotResponding, Refused, SwitchedOff, Unavailable};
    use super::Platform::{Linux, MacOs, Windows};

    #[test]
    fn only_linux_is_advised_to_run_commands() {
        for failure in [SwitchedOff, Unavailable, Denied, NotResponding, Refused] {
            let has_command = [Linux, MacOs, Windows].map(|it| it.explain(failure).contains('`'));
            assert_eq!(has_command, [true, false, false], "{failure:?}");
        }
        assert!(Linux.explain(SwitchedOff).contains("rfkill unblock bluetooth"));
    }

    #[test]
    fn every_error_keeps_its_text_and_gets_a_remedy() {
        for (platform, error, remedy) in [
            (Linux, "Rejected send message, 2 matched rules", "group `bluetooth`"),
            (Linux, "The name org.bluez was not provided by any .service files", "systemctl start"),
            (Linux, "Failed to connect to socket /run/dbus/system_bus_socket", "start D-Bus"),
            (Linux, "something else", "systemctl restart"),
            (MacOs, "Permission denied", "Privacy & Security"),
            (MacOs, "Disconnected", "off and on"),
            (Windows, "HRESULT(0x80070005)", "Radios"),
        ] {
            let text = platform.explain_error(error);
            assert!(text.contains(remedy) && text.contains(error), "{text}");
        }
    }
}

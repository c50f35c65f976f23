// Windows calls that the tests need. Each command fails with a nonzero exit code.
//
//   probe close PID       tells a process that its window was closed
//   probe describe PIPE   prints the owner and the access control list of a pipe
//   probe foreign PIPE    serves a pipe that another user owns, and prints what one client sends

#include <windows.h>
#include <aclapi.h>
#include <sddl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// A console delivers its events by starting a thread at `CtrlRoutine` in each of its processes.
static int close_window(DWORD id) {
    HANDLE process = OpenProcess(PROCESS_ALL_ACCESS, FALSE, id);
    void *routine = GetProcAddress(GetModuleHandleA("kernelbase.dll"), "CtrlRoutine");
    return !process || !routine ||
           !CreateRemoteThread(process, NULL, 0, routine, (void *)CTRL_CLOSE_EVENT, 0, NULL);
}

static int describe(const char *name) {
    HANDLE pipe = CreateFileA(name, GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    SECURITY_INFORMATION parts = OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION;
    PSECURITY_DESCRIPTOR descriptor;
    char *text;
    if (GetSecurityInfo(pipe, SE_KERNEL_OBJECT, parts, NULL, NULL, NULL, NULL, &descriptor) ||
        !ConvertSecurityDescriptorToStringSecurityDescriptorA(descriptor, SDDL_REVISION_1, parts, &text, NULL))
        return 1;
    return puts(text) < 0;
}

// Windows would not let this process name another owner; Wine does.
static int foreign(const char *name) {
    SECURITY_ATTRIBUTES security = {.nLength = sizeof security};
    char request[1024];
    DWORD bytes = 0;
    if (!ConvertStringSecurityDescriptorToSecurityDescriptorA("O:S-1-5-21-1-2-3-1234D:(A;;FA;;;WD)", SDDL_REVISION_1,
                                                              &security.lpSecurityDescriptor, NULL))
        return 1;
    HANDLE pipe = CreateNamedPipeA(name, PIPE_ACCESS_DUPLEX, 0, 1, 1024, 1024, 0, &security);
    if (pipe == INVALID_HANDLE_VALUE) return 1;
    puts("listening");
    fflush(stdout);
    ConnectNamedPipe(pipe, NULL);
    ReadFile(pipe, request, sizeof request, &bytes, NULL);
    return printf("received %lu bytes\n", bytes) < 0;
}

int main(int count, char **words) {
    if (count != 3) return 2;
    if (!strcmp(words[1], "close")) return close_window(strtoul(words[2], NULL, 10));
    if (!strcmp(words[1], "describe")) return describe(words[2]);
    if (!strcmp(words[1], "foreign")) return foreign(words[2]);
    return 2;
}
